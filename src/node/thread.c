/* node/thread.c - see node/thread.h. */
#include "node/thread.h"

#include <signal.h>

#include "base/check.h"

pthread_t thread_start(const char *name, void *(*run)(void *argument), void *argument)
{
    pthread_t thread;
    sigset_t all;
    sigset_t old;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old); /* the thread inherits it */
    CHECK_EQ(pthread_create(&thread, NULL, run, argument), 0);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    (void)pthread_setname_np(thread, name);
    return thread;
}
