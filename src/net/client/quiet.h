/* net/client/quiet.h - finds streams on which nothing was sent for a while: others on the way may take them for dead, and cut them.
 *
 * One timer serves all streams, and none runs while there is no stream. The list has the order in which something was last
 * sent, so the timer looks only at streams that are due.
 */
#ifndef NET_CLIENT_QUIET_H
#define NET_CLIENT_QUIET_H

#include <stdint.h>

struct ev_loop;
struct quiet_list;

enum {
    QUIET_MS = 15 * 1000, /* without output, after which a stream is due */
    QUIET_AT_ONCE = 256,  /* most streams that are due in one turn of the loop */
    QUIET_PAUSE_MS = 100  /* least time between two such turns */
};

/* The part of a stream that the list needs. Zero it before first use. It must not move while it is in a list. */
struct quiet_stream {
    void *owner; /* NULL: it is in no list */
    uint64_t sent_ms;
    struct quiet_stream *next, *previous;
};

/* `due` is called with the owner of each stream that has been quiet for QUIET_MS, and may send something. It must not end
 * streams. */
struct quiet_list *quiet_new(struct ev_loop *loop, void (*due)(void *owner));

/* The list must be empty. */
void quiet_free(struct quiet_list *list);

void quiet_begin(struct quiet_list *list, struct quiet_stream *stream, void *owner);

/* Something was sent on the stream. This and quiet_end do nothing for a stream that is in no list. */
void quiet_sent(struct quiet_list *list, struct quiet_stream *stream);
void quiet_end(struct quiet_list *list, struct quiet_stream *stream);

#endif
