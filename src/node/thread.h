/* node/thread.h - starts the threads of a node, and has their clock. */
#ifndef NODE_THREAD_H
#define NODE_THREAD_H

#include <pthread.h>
#include <stdint.h>

/* Starts a thread that inherits the caller's log and memory budget, and is independent of the program around the node. It blocks all
 * signals, so its own SIGPIPE and SIGXFSZ become errors. It has the C locale and the default floating-point mode, on which replicated
 * results depend. `name` has at most 15 bytes. The caller joins the thread. */
pthread_t thread_start(const char *name, void *(*run)(void *argument), void *argument);

/* Microseconds of a clock that never jumps, by which threads time their work. */
uint64_t thread_clock_us(void);

#endif
