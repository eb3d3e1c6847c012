/* spec/tsan/relief.c - the relief thread of node/relief.h: one thread at a time runs the loop, whenever the loop's own comes
 * back. Run under ThreadSanitizer. */
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>

#include "node/relief.c"
#include "node/crash.c"
#include "node/thread.c"

enum { LEAVES = 1500, WAIT_US = 50, STAYS_AWAY = 10 };

/* Belongs to whoever runs the loop, but for `relieved`. */
struct context {
    struct ev_loop *loop;
    unsigned steps;
    atomic_bool relieved;
};

static void step(void *context)
{
    struct context *ours = context;
    atomic_store_explicit(&ours->relieved, true, memory_order_relaxed);
    ours->steps++;
    ev_run(ours->loop, EVRUN_ONCE); /* only relief_return ends this */
}

int main(void)
{
    struct context context = {.loop = ev_loop_new(EVFLAG_AUTO)};
    struct relief *relief = relief_start(context.loop, WAIT_US, step, &context);
    for (unsigned i = 0; i < LEAVES; i++) {
        const unsigned before = context.steps;
        atomic_store_explicit(&context.relieved, false, memory_order_relaxed);
        relief_leave(relief);
        (void)usleep(i % (2 * WAIT_US));
        while (i % STAYS_AWAY == 0 && !atomic_load_explicit(&context.relieved, memory_order_relaxed))
            sched_yield();
        if (relief_return(relief) != (context.steps > before)) {
            printf("leave %u: the loop's thread does not know whether it was relieved\n", i);
            return 1;
        }
        ev_run(context.loop, EVRUN_NOWAIT);
    }
    relief_stop(relief);
    ev_loop_destroy(context.loop);
    return 0;
}
