/* node/starting.c - answers clients while a node starts. Reading the log and the snapshot may take long, so a thread
 * does it. Meanwhile the loop answers each request with the progress. So the node does not look dead, and clients try
 * another node at once.
 *
 * Every request but tidelock.ping gets the definite error NO_LEADER. Its data is {"cluster", "id", "starting": progress}; cluster and id
 * help to detect a copy of the directory. Members are told that the node is starting, so that their elections wait for it while it
 * makes progress; they dial again by themselves.
 */
#include <stdio.h>
#include <time.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/platform.h"
#include "node/node_private.h"
#include "node/thread.h"
#include "wire/error.h"
#include "wire/pack.h"

enum { LOG_SECONDS = 5 };

struct starting {
    struct node *node;
    int (*read)(void *context);
    void *context;
    int exit_code;
    ev_async over;
    ev_prepare turn;
    ev_timer tell;
    unsigned seconds;
    pthread_t thread;
    uint64_t progress;
};

static void say_how_far(const struct node_reading *reading, char *text, size_t size)
{
    const unsigned long long files = atomic_load(&reading->log.files);
    const unsigned long long files_done = atomic_load(&reading->log.files_done);
    const unsigned long long rows = atomic_load(&reading->snapshot.rows);
    const unsigned long long rows_done = atomic_load(&reading->snapshot.rows_done);
    const unsigned long long applies_to = atomic_load(&reading->snapshot.applies_to);
    const unsigned long long applied = atomic_load(&reading->snapshot.applied);
    if (files_done < files)
        snprintf(text, size, "has read %llu of %llu files of its log", files_done, files);
    else if (applies_to != 0 && rows_done < rows)
        snprintf(text, size, "is rebuilding its snapshot: %llu of %llu rows", rows_done, rows);
    else if (applies_to != 0)
        snprintf(text, size, "is rebuilding its snapshot: entry %llu of %llu", applied, applies_to);
    else if (rows_done < rows)
        snprintf(text, size, "has read %llu of %llu rows of its snapshot", rows_done, rows);
    else if (files == 0)
        snprintf(text, size, "has just begun to read its log");
    else
        snprintf(text, size, "has read its log, and looks for changes of members in it");
}

void starting_refuse(struct node *node, uint64_t call)
{
    struct buffer error = {0};
    char how_far[80];
    char message[120];
    char cluster[20];
    say_how_far(&node->reading, how_far, sizeof how_far);
    snprintf(message, sizeof message, "this node is starting: it %s", how_far);
    snprintf(cluster, sizeof cluster, "%016llx", (unsigned long long)node->reading.cluster_id);
    const struct pack_fields fields = pack_fields(&error);
    pack_put_string(fields, "code", error_row(ERROR_NO_LEADER)->name);
    const struct pack_fields data = pack_fields(pack_put(fields, "data"));
    pack_put_string(data, "cluster", cluster);
    pack_put_u64(data, "id", node->reading.id);
    pack_put_string(data, "starting", how_far);
    pack_put_string(fields, "message", message);
    clients_refuse(node->clients, call, buffer_slice(&error));
    buffer_close(&error);
}

static void on_over(struct ev_loop *loop, ev_async *watcher, int events)
{
    (void)watcher;
    (void)events;
    ev_break(loop, EVBREAK_ONE);
}

static void on_turn(struct ev_loop *loop, ev_prepare *watcher, int events)
{
    struct node *node = watcher->data;
    (void)loop;
    (void)events;
    clients_resume(node->clients);
    net_flush(node->net);
}

/* Returns a number that changes while the start makes progress. Some steps have no counter, so the thread's CPU time
 * counts too, in tenths of a second. */
static uint64_t measure_progress(const struct starting *starting)
{
    const struct node_reading *reading = &starting->node->reading;
    return atomic_load(&reading->log.files_done) + atomic_load(&reading->snapshot.rows_done) +
           atomic_load(&reading->snapshot.applied) + platform_thread_cpu_ms(starting->thread) / 100;
}

static void on_tell(struct ev_loop *loop, ev_timer *watcher, int events)
{
    struct starting *starting = watcher->data;
    struct node *node = starting->node;
    char how_far[80];
    (void)loop;
    (void)events;
    say_how_far(&node->reading, how_far, sizeof how_far);
    const uint64_t progress = measure_progress(starting);
    node->reading.stalled_ms = progress == starting->progress ? node->reading.stalled_ms + 1000 : 0;
    starting->progress = progress;
    if (node->reading.stalled_ms == RAFT_STALL_MS)
        LOG(LOG_WARN, "node",
            "the start has made no progress for %d s, so elections no longer wait for this node; check its disk",
            RAFT_STALL_MS / 1000);
    service_manager_status(&node->service_manager, how_far);
    if (starting->seconds++ % LOG_SECONDS == 0)
        LOG(LOG_INFO, "node", "this node is starting: it %s", how_far);
    if (starting->seconds == NODE_LOCAL_WAIT_SECONDS)
        control_admit_clients(node);
}

static void *thread_main(void *argument)
{
    struct starting *starting = argument;
    starting->exit_code = starting->read(starting->context);
    mem_give_back_end();
    ev_async_send(starting->node->loop, &starting->over);
    return NULL;
}

int starting_run(struct node *node, int (*read)(void *context), void *context)
{
    if (!thread_reserve(1))
        return read(context); /* clients then wait for the end of the start */
    struct starting starting = {.node = node, .read = read, .context = context};
    ev_async_init(&starting.over, on_over);
    ev_async_start(node->loop, &starting.over);
    ev_prepare_init(&starting.turn, on_turn);
    starting.turn.data = node;
    ev_prepare_start(node->loop, &starting.turn);
    ev_timer_init(&starting.tell, on_tell, 1., 1.);
    starting.tell.data = &starting;
    ev_timer_start(node->loop, &starting.tell);
    node->reading.stalled_ms = 0;
    starting.thread = thread_start("tidelock-start", thread_main, &starting);
    ev_run(node->loop, 0);
    CHECK_EQ(pthread_join(starting.thread, NULL), 0);
    ev_timer_stop(node->loop, &starting.tell);
    ev_prepare_stop(node->loop, &starting.turn);
    ev_async_stop(node->loop, &starting.over);
    return starting.exit_code;
}
