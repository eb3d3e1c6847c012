/* node/thread.h - starts the threads of a node, and has their clock. Private to node/. */
#ifndef NODE_THREAD_H
#define NODE_THREAD_H

#include <pthread.h>
#include <stdint.h>

/* Starts a thread that takes no signals, because the loop handles them. `name` has at most 15 bytes. The caller joins the
 * thread. */
pthread_t thread_start(const char *name, void *(*run)(void *argument), void *argument);

/* Microseconds of a clock that never jumps, by which threads time their work. */
uint64_t thread_clock_us(void);

#endif
