/* net/socket/parting.c - see net/socket/parting.h. */
#include "net/socket/parting.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <ev.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/memory.h"
#include "base/platform.h"

enum {
    LOOK_MS = 5,       /* interval for checking what has arrived: the kernel does not report it */
    READS_AT_ONCE = 16 /* limit for one socket, so that the others get their turn */
};

struct parting {
    struct partings *all;
    struct stream stream;
    struct output output;
    bool told;  /* the sending half is shut down */
    bool heard; /* the other side has sent its last byte */
    ev_io watcher;
    ev_timer deadline;
    struct parting *next;
    struct parting *previous;
};

struct partings {
    struct ev_loop *loop;
    uint8_t *scratch;
    size_t scratch_bytes;
    struct parting *first;
    size_t count;
};

struct partings *partings_new(struct ev_loop *loop, uint8_t *scratch, size_t scratch_bytes)
{
    struct partings *partings = mem_zalloc(1, sizeof *partings);
    partings->loop = loop;
    partings->scratch = scratch;
    partings->scratch_bytes = scratch_bytes;
    return partings;
}

void partings_free(struct partings *partings)
{
    CHECK_EQ(partings->count, 0);
    mem_free(partings);
}

static void end(struct parting *parting)
{
    struct partings *all = parting->all;
    ev_io_stop(all->loop, &parting->watcher);
    ev_timer_stop(all->loop, &parting->deadline);
    stream_close(&parting->stream);
    if (parting->previous != NULL)
        parting->previous->next = parting->next;
    else
        all->first = parting->next;
    if (parting->next != NULL)
        parting->next->previous = parting->previous;
    all->count--;
    output_close(&parting->output);
    mem_free(parting);
}

void partings_close(struct partings *partings)
{
    while (partings->first != NULL)
        end(partings->first);
}

void partings_make_room(struct partings *partings)
{
    while (partings->count >= PARTINGS_MAX) {
        struct parting *oldest = partings->first;
        while (oldest->next != NULL)
            oldest = oldest->next;
        end(oldest);
    }
}

static bool is_passing(int error)
{
    return error == EAGAIN || error == EWOULDBLOCK || error == EINTR;
}

/* Writes the rest, then shuts down the sending half. False: the connection is broken. */
static bool write_rest(struct parting *parting)
{
    while (output_pending(&parting->output) > 0) {
        const struct slice next = output_next(&parting->output, NULL);
        const ssize_t put = stream_write(&parting->stream, next.data, next.size);
        if (put < 0)
            return is_passing(errno);
        output_sent(&parting->output, (size_t)put);
    }
    if (!stream_flush(&parting->stream))
        return false;
    if (stream_pending(&parting->stream) > 0)
        return true;
    parting->told = parting->told || stream_finish(&parting->stream);
    return true;
}

/* Drops what the socket has, encrypted or not. */
static bool forget_input(struct parting *parting)
{
    for (int i = 0; i < READS_AT_ONCE && !parting->heard; i++) {
        const ssize_t got = recv(parting->stream.fd, parting->all->scratch, parting->all->scratch_bytes, 0);
        if (got < 0)
            return is_passing(errno);
        parting->heard = got == 0;
    }
    return true;
}

/* Does everything that is possible without waiting. False: the socket can be closed. */
static bool step(struct parting *parting)
{
    return write_rest(parting) && forget_input(parting) && !(parting->told && parting->heard);
}

/* --- while the loop turns ----------------------------------------------------------------------------------------- */

static void watch(struct parting *parting)
{
    const int events = (parting->heard ? 0 : EV_READ) | (parting->told ? 0 : EV_WRITE);
    ev_io_stop(parting->all->loop, &parting->watcher);
    ev_io_set(&parting->watcher, parting->stream.fd, events);
    ev_io_start(parting->all->loop, &parting->watcher);
}

static void on_ready(struct ev_loop *loop, ev_io *watcher, int events)
{
    (void)loop;
    (void)events;
    struct parting *parting = watcher->data;
    if (step(parting))
        watch(parting);
    else
        end(parting);
}

static void on_deadline(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)events;
    end(watcher->data);
}

void parting_begin(struct partings *partings, struct stream *stream, struct output *output)
{
    struct parting *parting = mem_zalloc(1, sizeof *parting);
    *parting = (struct parting){.all = partings, .stream = *stream, .output = *output, .next = partings->first};
    *stream = (struct stream){.fd = -1};
    *output = (struct output){0};
    if (parting->next != NULL)
        parting->next->previous = parting;
    partings->first = parting;
    partings->count++;
    ev_io_init(&parting->watcher, on_ready, parting->stream.fd, 0);
    ev_timer_init(&parting->deadline, on_deadline, PARTING_MS / 1000.0, 0.);
    parting->watcher.data = parting->deadline.data = parting;
    if (!step(parting)) {
        end(parting);
        return;
    }
    ev_timer_start(partings->loop, &parting->deadline);
    watch(parting);
}

/* --- without the loop --------------------------------------------------------------------------------------------- */

/* True if the other side's kernel has acknowledged all output and its end. Then everything that the other side had sent
 * before is here, too. */
static bool has_arrived(const struct parting *parting)
{
    return parting->told && platform_unacknowledged(parting->stream.fd) == 0;
}

/* Returns how many bytes of output the other side's kernel has yet to acknowledge. */
static size_t unacknowledged(const struct parting *parting)
{
    const int queued = platform_unacknowledged(parting->stream.fd);
    return output_pending(&parting->output) + stream_pending(&parting->stream) + (size_t)(queued > 0 ? queued : 0);
}

/* Waits until a socket is ready, or LOOK_MS have passed. */
static void wait_for_some(const struct partings *partings)
{
    struct pollfd *list = mem_zalloc(partings->count, sizeof *list);
    nfds_t count = 0;
    for (const struct parting *at = partings->first; at != NULL; at = at->next)
        list[count++] = (struct pollfd){.fd = at->stream.fd,
                                        .events = (short)((at->heard ? 0 : POLLIN) | (at->told ? 0 : POLLOUT))};
    (void)poll(list, count, LOOK_MS);
    mem_free(list);
}

void partings_finish(struct partings *partings)
{
    const uint64_t last = clock_ms(CLOCK_MONOTONIC) + PARTINGS_FINISH_MS;
    uint64_t until = clock_ms(CLOCK_MONOTONIC) + PARTING_MS;
    size_t least = SIZE_MAX;
    while (partings->first != NULL && clock_ms(CLOCK_MONOTONIC) < until && clock_ms(CLOCK_MONOTONIC) < last) {
        struct parting *next = NULL;
        size_t left = 0;
        for (struct parting *at = partings->first; at != NULL; at = next) {
            next = at->next;
            /* Check this before reading: then the read gets all input that was sent before the output arrived. */
            const bool arrived = has_arrived(at);
            left += unacknowledged(at);
            if (!step(at) || arrived)
                end(at);
        }
        if (left < least)
            until = clock_ms(CLOCK_MONOTONIC) + PARTING_MS;
        least = left < least ? left : least;
        if (partings->first != NULL)
            wait_for_some(partings);
    }
    partings_close(partings);
}
