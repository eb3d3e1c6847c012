/* cli/progress_printer.c - see cli/progress_printer.h. */
#include "cli/progress_printer.h"

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"

enum { TELL_SECONDS = 5, TELL_SOON_SECONDS = 1 };

struct progress_printer {
    bool terminal;
    bool said;
    const char *what;
    struct snapshot_progress *progress;
    pthread_mutex_t mutex;
    pthread_cond_t ended;
    bool stopping; /* guarded by the mutex */
    pthread_t thread;
};

static void tell(struct progress_printer *progress_printer)
{
    unsigned long long done = atomic_load(&progress_printer->progress->rows_done);
    unsigned long long rows = atomic_load(&progress_printer->progress->rows);
    progress_printer->said = true;
    fprintf(stderr, progress_printer->terminal ? "\r%s: %llu of %llu rows \033[K" : "%s: %llu of %llu rows\n",
            progress_printer->what, done, rows);
}

static void *thread_main(void *argument)
{
    struct progress_printer *progress_printer = argument;
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    pthread_mutex_lock(&progress_printer->mutex);
    while (!progress_printer->stopping) {
        until.tv_sec += progress_printer->terminal || !progress_printer->said ? TELL_SOON_SECONDS : TELL_SECONDS;
        while (!progress_printer->stopping &&
               pthread_cond_timedwait(&progress_printer->ended, &progress_printer->mutex, &until) == 0)
            continue;
        if (!progress_printer->stopping)
            tell(progress_printer);
    }
    pthread_mutex_unlock(&progress_printer->mutex);
    return NULL;
}

struct progress_printer *progress_printer_start(const char *what, struct snapshot_progress *progress)
{
    struct progress_printer *progress_printer = mem_zalloc(1, sizeof *progress_printer);
    progress_printer->terminal = isatty(STDERR_FILENO) != 0;
    progress_printer->what = what;
    progress_printer->progress = progress;
    CHECK_EQ(pthread_mutex_init(&progress_printer->mutex, NULL), 0);
    CHECK_EQ(pthread_cond_init(&progress_printer->ended, NULL), 0);
    /* The loop handles signals, not this thread. */
    sigset_t all;
    sigset_t old;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old);
    CHECK_EQ(pthread_create(&progress_printer->thread, NULL, thread_main, progress_printer), 0);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    return progress_printer;
}

void progress_printer_stop(struct progress_printer *progress_printer)
{
    pthread_mutex_lock(&progress_printer->mutex);
    progress_printer->stopping = true;
    pthread_cond_signal(&progress_printer->ended);
    pthread_mutex_unlock(&progress_printer->mutex);
    CHECK_EQ(pthread_join(progress_printer->thread, NULL), 0);
    if (progress_printer->terminal && progress_printer->said)
        fputs("\r\033[K", stderr);
    pthread_cond_destroy(&progress_printer->ended);
    pthread_mutex_destroy(&progress_printer->mutex);
    mem_free(progress_printer);
}
