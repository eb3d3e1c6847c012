/* node/reread.c - see node/reread.h. The loop polls for the result, so that the thread needs nothing of a node that may be gone. */
#include "node/reread.h"

#include <stdio.h>

#include "base/memory.h"
#include "node/node_private.h"
#include "node/thread.h"

enum { LATE_SECONDS = 10 };
static const double FIRST_LOOK_SECONDS = 0.001, LOOK_SECONDS_MAX = 0.5;

struct reread_run {
    atomic_int owners; /* the node and the thread */
    const struct reread_ops *ops;
    void *job;
    char cause[REREAD_CAUSE_BYTES];
};

static void release(struct reread_run *run)
{
    if (atomic_fetch_sub(&run->owners, 1) > 1)
        return;
    run->ops->free(run->job);
    mem_free(run);
}

static void *thread_main(void *argument)
{
    struct reread_run *run = argument;
    run->ops->read(run->job);
    release(run);
    return NULL;
}

static void begin(struct reread *reread)
{
    struct reread_run *run = mem_alloc(sizeof *run);
    *run = (struct reread_run){.owners = 2, .ops = reread->ops, .job = reread->ops->prepare(reread->node)};
    snprintf(run->cause, sizeof run->cause, "%s", reread->cause);
    reread->run = run;
    reread->is_wanted = false;
    reread->cause[0] = 0;
    reread->look.repeat = FIRST_LOOK_SECONDS;
    (void)pthread_detach(thread_start("tidelock-reread", thread_main, run));
}

static bool is_busy(const struct reread *reread)
{
    return reread->run != NULL || reread->is_wanted;
}

static bool is_awaited(const struct reread *reread)
{
    return is_busy(reread) && reread->waited < LATE_SECONDS;
}

bool reread_is_recent(const struct reread *reread)
{
    return is_busy(reread) && 1000 * reread->waited < REREAD_RECENT_MS;
}

static void advance(struct reread *reread)
{
    struct node *node = reread->node;
    if (reread->run != NULL && atomic_load(&reread->run->owners) == 1) {
        reread->ops->finish(node, reread->run->job, reread->run->cause);
        reread_abandon(reread);
        reread->waited = 0;
    }
    if (reread->run == NULL && reread->is_wanted && thread_reserve(1))
        begin(reread);
    if (is_busy(reread))
        ev_timer_again(node->loop, &reread->look);
    else
        ev_timer_stop(node->loop, &reread->look);
}

static void on_look(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)events;
    struct reread *reread = watcher->data;
    struct node *node = reread->node;
    const bool was_awaited = is_awaited(reread);
    reread->waited += watcher->repeat;
    watcher->repeat = 2 * watcher->repeat < LOOK_SECONDS_MAX ? 2 * watcher->repeat : LOOK_SECONDS_MAX;
    advance(reread);
    if (was_awaited && reread->waited >= LATE_SECONDS)
        reread->ops->report_late(node);
    if (!is_awaited(&node->keys_reread) && !is_awaited(&node->config_reread) && !node->draining)
        service_manager_reloaded(&node->service_manager);
}

void reread_attach(struct reread *reread, const struct reread_ops *ops, struct node *node)
{
    reread->ops = ops;
    reread->node = node;
    ev_timer_init(&reread->look, on_look, 0., FIRST_LOOK_SECONDS);
    reread->look.data = reread;
    if (is_busy(reread))
        ev_timer_again(node->loop, &reread->look);
}

void reread_detach(struct reread *reread)
{
    ev_timer_stop(reread->node->loop, &reread->look);
}

void reread_request(struct reread *reread, const char *cause)
{
    if (cause[0] != 0)
        snprintf(reread->cause, sizeof reread->cause, "%s", cause);
    reread->is_wanted = true;
    advance(reread);
    if (!is_awaited(reread))
        reread->ops->report_late(reread->node);
}

void reread_abandon(struct reread *reread)
{
    if (reread->run != NULL)
        release(reread->run);
    reread->run = NULL;
}
