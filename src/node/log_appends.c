/* node/log_appends.c - see node/log_appends.h.
 *
 * The file has O_DSYNC, so the kernel reports the end of a write when it is durable. A process that is killed keeps the lock
 * of its directory until then. io_uring does not promise that, and containers often forbid it.
 */
#include "node/log_appends.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include <ev.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/platform.h"
#include "base/trace.h"
#include "node/metrics.h"
#include "node/relief.h"
#include "node/thread.h"
#include "node/worker.h"
#include "replica/jobs.h"
#include "storage/log/overlap.h"

enum {
    SUBMIT_US_MAX = 1000, /* if io_submit takes longer, the thread gets the next few writes */
    OUT_MAX = 2
};

/* An append that the kernel has, or has had. */
struct flight {
    struct log_job *job;
    struct storage_append append;
    uint64_t began_us;
    bool beside; /* it began while another was out */
    bool quick;  /* io_submit has returned in time */
    bool ended;
    int error; /* then: an errno, or 0 */
};

struct log_appends {
    struct ev_loop *loop;
    struct relief *relief;
    struct worker *thread;
    struct storage *storage;
    struct disk *disk;
    struct platform_aio *aio; /* NULL: there is none */
    ev_io bell;               /* the kernel rings it when a write has ended */
    bool refused;             /* the system or the file system cannot do it */
    bool submitting;          /* the loop's own thread is in io_submit */
    struct log_appends_counts counts;
    struct overlap overlap;
    struct flight flights[OUT_MAX];
    size_t oldest, out; /* of those: a place, a number */
};

static struct flight *flight_at(struct log_appends *appends, size_t age)
{
    return &appends->flights[(appends->oldest + age) % OUT_MAX];
}

static void note_refused(struct log_appends *appends, const char *call, int error)
{
    if (appends->refused)
        return;
    appends->refused = true;
    LOG(LOG_DEBUG, "log", "a thread makes all writes of the log, because Linux AIO does not work here: %s: %s",
        call, strerror(error));
}

/* True if the disk has not failed, and the write is not done. Only the thread can wait for space. */
static bool is_left_undone(int error)
{
    return error == EAGAIN || error == EINTR || error == EINVAL || error == EOPNOTSUPP || error == ENOSPC ||
           error == EDQUOT;
}

/* The thread writes the same records to the same places. */
static void leave_to_thread(struct log_appends *appends, int error)
{
    if (error == EINVAL || error == EOPNOTSUPP)
        note_refused(appends, "io_submit", error);
    appends->out = 0;
    worker_note_trial(appends->thread, false);
    worker_return(appends->thread, false);
}

/* Returns the errno of a write that has ended, or 0. `result`: the bytes written, or minus an errno. */
static int error_of(const struct storage_append *append, long result)
{
    if (result < 0)
        return (int)-result;
    return (size_t)result == append->bytes.size ? 0 : EAGAIN;
}

static void end_oldest(struct log_appends *appends)
{
    const struct flight *flight = flight_at(appends, 0);
    const enum status written =
        flight->error == 0 ? STATUS_OK : disk_posix_write_failed(appends->disk, flight->append.file, flight->error);
    log_job_end(flight->job, appends->storage, &flight->append, written);
    flight->job->took_us = thread_clock_us() - flight->began_us;
    overlap_note(&appends->overlap, flight->beside, flight->job->took_us);
    storage_note_write_time(appends->storage, flight->job->took_us);
    appends->counts.all += flight->job->status == STATUS_OK;
    appends->oldest = (appends->oldest + 1) % OUT_MAX;
    worker_note_trial(appends->thread, flight->quick);
    if (--appends->out > 0)
        worker_finish(appends->thread);
    else
        worker_return(appends->thread, true);
}

/* Ends the appends in their order, whatever the disk's was. The thread gets none while the kernel has one. */
static void end_those_ended(struct log_appends *appends)
{
    while (appends->out > 0) {
        const struct flight *oldest = flight_at(appends, 0);
        const bool newest_ended = flight_at(appends, appends->out - 1)->ended;
        if (!oldest->ended)
            return;
        if (!is_left_undone(oldest->error))
            end_oldest(appends);
        else if (newest_ended)
            leave_to_thread(appends, oldest->error);
        else
            return;
    }
}

static void await_one(struct log_appends *appends)
{
    long result = 0;
    struct flight *flight = platform_aio_wait(appends->aio, &result);
    flight->ended = true;
    flight->error = error_of(&flight->append, result);
    end_those_ended(appends);
}

/* The kernel rings after it has stored a result, so nothing waits here. */
static void on_bell(struct ev_loop *loop, ev_io *watcher, int events)
{
    uint64_t rings = 0;
    (void)loop;
    (void)events;
    if (read(watcher->fd, &rings, sizeof rings) > 0)
        while (rings-- > 0)
            await_one(watcher->data);
}

struct log_appends *log_appends_new(struct ev_loop *loop, struct relief *relief, struct worker *thread,
                                    struct storage *storage, struct disk *disk)
{
    struct log_appends *appends = mem_zalloc(1, sizeof *appends);
    *appends =
        (struct log_appends){.loop = loop, .relief = relief, .thread = thread, .storage = storage, .disk = disk};
    appends->refused = !disk_is_posix(disk);
    int bell = -1;
    const int error = appends->refused ? 0 : platform_aio_open(OUT_MAX, &appends->aio, &bell);
    if (error != 0)
        note_refused(appends, "io_setup", error);
    if (appends->refused)
        return appends;
    ev_io_init(&appends->bell, on_bell, bell, EV_READ);
    appends->bell.data = appends;
    ev_io_start(loop, &appends->bell);
    return appends;
}

/* Returns whether the relief thread has run the loop. Then the append may have ended already. */
static bool submit(struct log_appends *appends, struct flight *flight, int fd)
{
    const struct storage_append *append = &flight->append;
    flight->began_us = thread_clock_us();
    appends->out++;
    appends->submitting = true;
    relief_leave(appends->relief);
    const int error = platform_aio_write(appends->aio, appends->bell.fd, fd, append->bytes, append->offset, flight);
    const bool relieved = relief_return(appends->relief);
    appends->submitting = false;
    flight->quick = thread_clock_us() - flight->began_us <= SUBMIT_US_MAX;
    if (error == 0)
        return relieved;
    flight->ended = true;
    flight->error = error == EAGAIN || error == EINTR ? EAGAIN : EOPNOTSUPP;
    if (flight->error != EAGAIN)
        note_refused(appends, "io_submit", error);
    end_those_ended(appends);
    return relieved;
}

/* Makes the job's frame, behind the appends that are out. Returns its file's descriptor; -1: it is the thread's job. */
static int prepare(struct log_appends *appends, struct log_job *job)
{
    struct flight *flight = flight_at(appends, appends->out);
    const struct storage_append *beside = appends->out > 0 ? &flight_at(appends, 0)->append : NULL;
    *flight = (struct flight){.job = job, .beside = beside != NULL};
    return log_job_begin(job, appends->storage, beside, &flight->append)
               ? disk_posix_descriptor(flight->append.file)
               : -1;
}

static bool begin_first(struct log_appends *appends)
{
    struct log_job *job = worker_borrow(appends->thread);
    if (job == NULL)
        return false;
    const int fd = prepare(appends, job);
    if (fd < 0)
        worker_return(appends->thread, false);
    return fd >= 0 && submit(appends, flight_at(appends, 0), fd);
}

/* After a slow io_submit the thread must get its turn. It gets none while each append begins beside the one before. */
static bool begin_second(struct log_appends *appends)
{
    if (!flight_at(appends, 0)->quick || !overlap_pays(&appends->overlap))
        return false;
    struct log_job *job = worker_offered(appends->thread);
    const int fd = job != NULL ? prepare(appends, job) : -1;
    if (fd < 0)
        return false;
    worker_begin_offered(appends->thread);
    appends->counts.overlapped++;
    return submit(appends, flight_at(appends, 1), fd);
}

bool log_appends_begin(struct log_appends *appends)
{
    if (appends->refused || appends->submitting)
        return false;
    if (appends->out == 0 && begin_first(appends))
        return true;
    return appends->out == 1 && begin_second(appends);
}

struct log_appends_counts log_appends_counts(const struct log_appends *appends)
{
    return appends->counts;
}

void log_appends_free(struct log_appends *appends)
{
    while (appends->out > 0)
        await_one(appends);
    ev_io_stop(appends->loop, &appends->bell);
    if (appends->aio != NULL)
        platform_aio_close(appends->aio, appends->bell.fd);
    mem_free(appends);
}
