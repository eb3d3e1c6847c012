/* net/client/quiet.c - see net/client/quiet.h. */
#include "net/client/quiet.h"

#include <ev.h>
#include <stddef.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/memory.h"

struct quiet_list {
    struct ev_loop *loop;
    void (*due)(void *owner);
    ev_timer timer; /* runs while the list has a stream */
    struct quiet_stream *first, *last;
};

static void append(struct quiet_list *list, struct quiet_stream *stream)
{
    stream->sent_ms = clock_ms(CLOCK_MONOTONIC);
    stream->next = NULL;
    stream->previous = list->last;
    if (list->last != NULL)
        list->last->next = stream;
    else
        list->first = stream;
    list->last = stream;
}

static void unlink_stream(struct quiet_list *list, struct quiet_stream *stream)
{
    if (stream->previous != NULL)
        stream->previous->next = stream->next;
    else
        list->first = stream->next;
    if (stream->next != NULL)
        stream->next->previous = stream->previous;
    else
        list->last = stream->previous;
}

static void arm(struct quiet_list *list, uint64_t wait_ms)
{
    ev_timer_set(&list->timer, (double)(wait_ms > QUIET_PAUSE_MS ? wait_ms : QUIET_PAUSE_MS) / 1000.0, 0.);
    ev_timer_start(list->loop, &list->timer);
}

static void on_timer(struct ev_loop *loop, ev_timer *watcher, int events)
{
    struct quiet_list *list = watcher->data;
    const uint64_t now = clock_ms(CLOCK_MONOTONIC);
    (void)loop;
    (void)events;
    for (int i = 0; i < QUIET_AT_ONCE && list->first->sent_ms + QUIET_MS <= now; i++) {
        struct quiet_stream *stream = list->first;
        quiet_sent(list, stream);
        list->due(stream->owner);
    }
    const uint64_t next = list->first->sent_ms + QUIET_MS;
    arm(list, next > now ? next - now : 0);
}

struct quiet_list *quiet_new(struct ev_loop *loop, void (*due)(void *owner))
{
    struct quiet_list *list = mem_zalloc(1, sizeof *list);
    list->loop = loop;
    list->due = due;
    ev_init(&list->timer, on_timer);
    list->timer.data = list;
    return list;
}

void quiet_free(struct quiet_list *list)
{
    CHECK(list->first == NULL);
    mem_free(list);
}

void quiet_begin(struct quiet_list *list, struct quiet_stream *stream, void *owner)
{
    CHECK(stream->owner == NULL && owner != NULL);
    stream->owner = owner;
    append(list, stream);
    if (!ev_is_active(&list->timer))
        arm(list, QUIET_MS);
}

void quiet_sent(struct quiet_list *list, struct quiet_stream *stream)
{
    if (stream->owner == NULL)
        return;
    unlink_stream(list, stream);
    append(list, stream);
}

void quiet_end(struct quiet_list *list, struct quiet_stream *stream)
{
    if (stream->owner == NULL)
        return;
    unlink_stream(list, stream);
    stream->owner = NULL;
    if (list->first == NULL)
        ev_timer_stop(list->loop, &list->timer);
}
