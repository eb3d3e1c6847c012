/* net/socket/parting.h - closes sockets so that the other side still receives the last output.
 *
 * If a socket is closed while input is unread, the kernel resets the connection, and the other side may lose the last
 * output. So this side writes the rest and shuts down its sending half. Then it reads and drops all input. It closes
 * the socket once the other side has closed its own, or after PARTING_MS.
 */
#ifndef NET_SOCKET_PARTING_H
#define NET_SOCKET_PARTING_H

#include "net/socket/output.h"
#include "net/socket/stream.h"

struct ev_loop;
struct partings;

enum {
    PARTING_MS = 1000,
    PARTINGS_FINISH_MS = 10 * 1000, /* limit for all together when the loop has ended */
    PARTINGS_MAX = 16               /* left open when a new connection comes */
};

/* Makes the list of ending sockets of one loop. `scratch`, of `scratch_bytes`, belongs to the caller; dropped input is
 * read into it. */
struct partings *partings_new(struct ev_loop *loop, uint8_t *scratch, size_t scratch_bytes);

/* The list must be empty. */
void partings_free(struct partings *partings);

/* Call this before accepting a connection. Closes the oldest ending sockets until fewer than PARTINGS_MAX are left, so
 * that they do not use up the file descriptors. */
void partings_make_room(struct partings *partings);

/* Takes over a stream, and the output that is still to be sent. */
void parting_begin(struct partings *partings, struct stream *stream, struct output *output);

/* Works without the loop until every other side has received all output, as long as some of it arrives every
 * PARTING_MS, and for at most PARTINGS_FINISH_MS. Then closes all
 * sockets. An idle client need not close its end first. */
void partings_finish(struct partings *partings);

/* Closes all sockets now. */
void partings_close(struct partings *partings);

#endif
