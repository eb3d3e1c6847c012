/* node/relief.c - see node/relief.h.
 *
 * A timer of twice `wait_us` wakes the thread. relief_leave sets it anew if less than half of it is left. So a busy node pays
 * one system call for each `wait_us`, and the thread wakes only when the calls end, or one of them does not.
 */
#include "node/relief.h"

#include <errno.h>
#include <pthread.h>
#include <unistd.h>

#include <ev.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/platform.h"
#include "node/thread.h"

/* Where the loop's own thread is. */
enum presence {
    PRESENT,
    AWAY,     /* nobody runs the loop */
    RELIEVED, /* away, and the relief thread runs the loop */
    WAITING   /* back, and waits for the loop */
};

struct relief {
    struct ev_loop *loop;
    void (*step)(void *context);
    void *context;
    uint32_t wait_us;
    int timer;
    ev_async back; /* ends the relief thread's wait in the loop */
    pthread_t thread;
    pthread_mutex_t lock; /* for all below */
    pthread_cond_t handed_back;
    enum presence presence;
    uint64_t set_us; /* when the timer was set */
    bool stopping;
};

static void wait_for_timer(const struct relief *relief)
{
    uint64_t times = 0;
    while (read(relief->timer, &times, sizeof times) < 0)
        CHECK(errno == EINTR);
}

/* Runs the loop until its own thread is back. Call it with the lock. */
static void relieve(struct relief *relief)
{
    relief->presence = RELIEVED;
    while (relief->presence == RELIEVED) {
        pthread_mutex_unlock(&relief->lock);
        relief->step(relief->context);
        pthread_mutex_lock(&relief->lock);
    }
    relief->presence = PRESENT;
    pthread_cond_signal(&relief->handed_back);
}

static void *thread_main(void *argument)
{
    struct relief *relief = argument;
    for (bool stopping = false; !stopping;) {
        wait_for_timer(relief);
        pthread_mutex_lock(&relief->lock);
        if (relief->presence == AWAY)
            relieve(relief);
        stopping = relief->stopping;
        pthread_mutex_unlock(&relief->lock);
    }
    return NULL;
}

static void on_back(struct ev_loop *loop, ev_async *watcher, int events)
{
    (void)loop;
    (void)watcher;
    (void)events; /* the step ends, and that is all */
}

struct relief *relief_start(struct ev_loop *loop, uint32_t wait_us, void (*step)(void *context), void *context)
{
    const int timer = platform_timer_open();
    if (timer < 0)
        return NULL;
    struct relief *relief = mem_zalloc(1, sizeof *relief);
    *relief = (struct relief){.loop = loop, .step = step, .context = context, .wait_us = wait_us, .timer = timer};
    CHECK(wait_us > 0);
    CHECK_EQ(pthread_mutex_init(&relief->lock, NULL), 0);
    CHECK_EQ(pthread_cond_init(&relief->handed_back, NULL), 0);
    ev_async_init(&relief->back, on_back);
    ev_async_start(loop, &relief->back);
    relief->thread = thread_start("tidelock-relief", thread_main, relief);
    return relief;
}

void relief_leave(struct relief *relief)
{
    pthread_mutex_lock(&relief->lock);
    CHECK_EQ(relief->presence, PRESENT);
    relief->presence = AWAY;
    const uint64_t now_us = thread_clock_us(); /* under the lock, so the thread cannot have looked since */
    if (now_us >= relief->set_us + relief->wait_us) {
        relief->set_us = now_us;
        CHECK_EQ(platform_timer_set(relief->timer, 2 * relief->wait_us), 0);
    }
    pthread_mutex_unlock(&relief->lock);
}

bool relief_return(struct relief *relief)
{
    pthread_mutex_lock(&relief->lock);
    const bool relieved = relief->presence == RELIEVED;
    relief->presence = relieved ? WAITING : PRESENT;
    if (relieved)
        ev_async_send(relief->loop, &relief->back);
    while (relief->presence != PRESENT)
        pthread_cond_wait(&relief->handed_back, &relief->lock);
    pthread_mutex_unlock(&relief->lock);
    return relieved;
}

void relief_stop(struct relief *relief)
{
    if (relief == NULL)
        return;
    pthread_mutex_lock(&relief->lock);
    relief->stopping = true;
    CHECK_EQ(platform_timer_set(relief->timer, 1), 0);
    pthread_mutex_unlock(&relief->lock);
    CHECK_EQ(pthread_join(relief->thread, NULL), 0);
    ev_async_stop(relief->loop, &relief->back);
    close(relief->timer);
    pthread_cond_destroy(&relief->handed_back);
    pthread_mutex_destroy(&relief->lock);
    mem_free(relief);
}
