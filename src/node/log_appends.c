/* node/log_appends.c - see node/log_appends.h.
 *
 * The file has O_DSYNC, so the kernel reports the end of a write when it is durable. A process that is killed keeps the lock
 * of its directory until then. io_uring does not promise that, and containers often forbid it.
 */
#include "node/log_appends.h"

#include <errno.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/uio.h>
#include <unistd.h>

#include <ev.h>
#include <libaio.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/planted_bug.h"
#include "base/trace.h"
#include "node/metrics.h"
#include "node/relief.h"
#include "node/worker.h"
#include "replica/jobs.h"

enum { SUBMIT_US_MAX = 1000 }; /* if io_submit takes longer, the thread gets the next few writes */

struct log_appends {
    struct ev_loop *loop;
    struct relief *relief;
    struct worker *thread;
    struct storage *storage;
    struct disk *disk;
    io_context_t aio; /* NULL: there is none */
    ev_io bell;       /* an eventfd, which the kernel rings when the write has ended */
    bool refused;     /* the system or the file system cannot do it */
    bool submitting;  /* the loop's own thread is in io_submit */
    uint64_t count;
    /* The append that is out: */
    struct log_job *job; /* NULL: none */
    struct storage_append append;
    uint64_t began_us;
    bool quick; /* io_submit has returned in time */
};

static void note_refused(struct log_appends *appends, const char *call, int error)
{
    appends->refused = true;
    LOG(LOG_DEBUG, "log", "a thread makes all writes of the log, because Linux AIO does not work here: %s: %s",
        call, strerror(error));
}

/* The disk has not failed, and the write is not done. The thread writes the same bytes to the same place. */
static void leave_to_thread(struct log_appends *appends, int error)
{
    if (error != EAGAIN && error != EINTR)
        note_refused(appends, "io_submit", error);
    appends->job = NULL;
    worker_note_trial(appends->thread, false);
    worker_return(appends->thread, false);
}

/* Returns the errno of a write that has ended, or 0. `result`: the bytes written, or minus an errno. */
static int error_of(const struct storage_append *append, long result)
{
    if (result < 0)
        return (int)-result;
    return (size_t)result == append->bytes.size || PLANTED_BUG(short_append_counts_as_whole) ? 0 : EAGAIN;
}

static void end_append(struct log_appends *appends, int error)
{
    struct log_job *job = appends->job;
    if (error == EAGAIN || error == EINTR || error == EINVAL || error == EOPNOTSUPP) {
        leave_to_thread(appends, error);
        return;
    }
    log_job_end(job, appends->storage,
                error == 0 ? STATUS_OK : disk_posix_write_failed(appends->disk, appends->append.file, error));
    job->took_us = metrics_clock() - appends->began_us;
    appends->count += error == 0;
    appends->job = NULL;
    worker_note_trial(appends->thread, appends->quick);
    worker_return(appends->thread, true);
}

static void await_append(struct log_appends *appends)
{
    struct io_event event;
    int got = 0;
    while ((got = io_getevents(appends->aio, 1, 1, &event, NULL)) != 1)
        CHECK_EQ(got, -EINTR);
    end_append(appends, error_of(&appends->append, (long)event.res));
}

/* The kernel rings after it has stored the result, so nothing waits here. */
static void on_bell(struct ev_loop *loop, ev_io *watcher, int events)
{
    eventfd_t rings = 0;
    (void)loop;
    (void)events;
    if (eventfd_read(watcher->fd, &rings) == 0)
        await_append(watcher->data);
}

struct log_appends *log_appends_new(struct ev_loop *loop, struct relief *relief, struct worker *thread,
                                    struct storage *storage, struct disk *disk)
{
    struct log_appends *appends = mem_zalloc(1, sizeof *appends);
    *appends =
        (struct log_appends){.loop = loop, .relief = relief, .thread = thread, .storage = storage, .disk = disk};
    const int result = io_setup(1, &appends->aio);
    if (result != 0)
        note_refused(appends, "io_setup", -result);
    const int bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    CHECK(bell >= 0);
    ev_io_init(&appends->bell, on_bell, bell, EV_READ);
    appends->bell.data = appends;
    ev_io_start(loop, &appends->bell);
    return appends;
}

/* Returns whether the relief thread has run the loop. Then the append may have ended already. */
static bool submit(struct log_appends *appends, int fd)
{
    const struct storage_append *append = &appends->append;
    struct iocb request;
    struct iocb *requests[] = {&request};
    io_prep_pwrite(&request, fd, (void *)append->bytes.data, append->bytes.size, (long long)append->offset);
    io_set_eventfd(&request, appends->bell.fd);
    request.aio_rw_flags = RWF_NOWAIT;
    appends->began_us = metrics_clock();
    appends->quick = false;
    appends->submitting = true;
    relief_leave(appends->relief);
    const int result = io_submit(appends->aio, 1, requests);
    const bool relieved = relief_return(appends->relief);
    appends->submitting = false;
    appends->quick = metrics_clock() - appends->began_us <= SUBMIT_US_MAX;
    if (result != 1)
        leave_to_thread(appends, result < 0 ? -result : EAGAIN);
    return relieved;
}

bool log_appends_begin(struct log_appends *appends)
{
    if (appends->refused || appends->submitting || appends->job != NULL)
        return false;
    struct log_job *job = worker_borrow(appends->thread);
    if (job == NULL)
        return false;
    const int fd =
        log_job_begin(job, appends->storage, &appends->append) ? disk_posix_descriptor(appends->append.file) : -1;
    if (fd < 0) {
        worker_return(appends->thread, false);
        return false;
    }
    appends->job = job;
    return submit(appends, fd);
}

uint64_t log_appends_count(const struct log_appends *appends)
{
    return appends->count;
}

void log_appends_free(struct log_appends *appends)
{
    if (appends->job != NULL)
        await_append(appends);
    ev_io_stop(appends->loop, &appends->bell);
    close(appends->bell.fd);
    if (appends->aio != NULL)
        CHECK_EQ(io_destroy(appends->aio), 0);
    mem_free(appends);
}
