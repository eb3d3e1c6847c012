/* net/socket/connection_private.h - the data that connection.c and connection_memory.c share. Private to these two files. */
#ifndef NET_SOCKET_CONNECTION_PRIVATE_H
#define NET_SOCKET_CONNECTION_PRIVATE_H

#include <ev.h>

#include "net/socket/connection.h"

/* The memory of all connections but links between members, which have bounds of their own. */
struct net_memory {
    size_t input_max, output_max;
    size_t input_bytes;   /* of the input buffers */
    size_t output_bytes;  /* of the output buffers, encrypted output, and answers that wait for an earlier one */
    size_t blocked_bytes; /* the part of output_bytes that only an earlier answer can release */
    struct output_blocks blocks;
    size_t uploads; /* connections that may finish a large request while input memory is short */
    struct connection *queue_first, *queue_last; /* connections that wait to be one of them */
    bool output_wanted;                          /* something has waited for output memory since the last sweep */
    ev_timer sweep;                              /* runs while something waits for memory */
};

struct net {
    struct ev_loop *loop;
    uint8_t *scratch;
    struct net_memory memory;
    uint64_t progress; /* see net_progress */
    size_t connections;
    size_t beginnings;        /* in this turn */
    struct connection *dirty; /* connections with output to write, or that end at the next flush */
    struct connection *all;
    struct partings *partings; /* sockets whose connections have ended */
};

struct connection {
    struct net *net;
    struct stream stream;
    const struct connection_owner *ops;
    void *owner;
    size_t queue_max;    /* of a link; 0: this is no link, so its memory is counted in net->memory */
    struct buffer input; /* the unfinished frame */
    size_t need;         /* size of the unfinished frame; 0: unknown */
    struct output output;
    size_t waiting_bytes;   /* output that the owner keeps until an earlier answer is there */
    bool waits_for_input;   /* see connection_waits */
    size_t blocked_counted; /* its part of net->memory.blocked_bytes */
    size_t input_counted;   /* its part of net->memory.input_bytes */
    size_t output_counted;  /* its part of net->memory.output_bytes */
    size_t moved;           /* bytes read and written since the last sweep */
    bool suspect;           /* it held memory that others waited for at the last sweep */
    bool uploads;           /* it is one of net->memory.uploads */
    bool queued;            /* it waits to be one, and is not read meanwhile */
    struct connection *next_queued;
    ev_io reader;
    ev_io writer;
    ev_timer stall;
    ev_timer more; /* runs when input waits in the stream, where the loop does not see it */
    bool paused;
    bool closing;   /* ends once its output is sent */
    bool ended;     /* ends at the next flush */
    bool parts;     /* after its end, the socket goes to net->partings */
    bool receiving; /* inside ops->received */
    bool is_dirty;
    const char *why;
    struct connection *dirty_next;
    struct connection *next; /* in the list of all connections */
    struct connection *previous;
    char name[64];
};

/* Has the next net_flush look at the connection. */
static inline void mark_dirty(struct connection *connection)
{
    if (connection->is_dirty)
        return;
    connection->is_dirty = true;
    connection->dirty_next = connection->net->dirty;
    connection->net->dirty = connection;
}

/* --- connection_memory.c, on which connection.c builds -------------------------------------------------------------- */

/* Marks the connection as ended, and frees its output. The next flush ends it, so `closed` is never called inside a call of
 * the owner. */
void connection_break(struct connection *connection, const char *why);

void net_memory_open(struct net *net);
void net_memory_close(struct net *net);

/* Returns how many bytes may be read now. 0: none; the connection is queued, and its reader starts again in its turn. */
size_t connection_read_allowance(struct connection *connection);

/* Call these after the input or the output has changed. They update the totals, and close the largest holder while a total
 * is beyond its bound. That may be this connection. */
void connection_count_input(struct connection *connection);
void connection_count_output(struct connection *connection);

/* The owner has taken a request, so the next connection in the queue may upload. */
void connection_end_upload(struct connection *connection);

/* Removes the connection from all totals and from the queue. */
void connection_uncount(struct connection *connection);

/* Returns the capacity that an empty output buffer may keep for the next answers. */
size_t connection_output_keep(const struct connection *connection);

#endif
