/* net/socket/listener.h - parses addresses, listens and dials. */
#ifndef NET_SOCKET_LISTENER_H
#define NET_SOCKET_LISTENER_H

#include "base/slice.h"
#include "base/status.h"
#include "net/socket/connection.h"

struct listener;
struct dial;

enum {
    NET_PORT = 7301,   /* default */
    NET_HOST_MAX = 256 /* longest host name, in bytes, its zero included */
};

enum { DIAL_REFUSED = -2 }; /* in place of a socket: the last address that was tried refused the connection */

/* Splits "HOST:PORT", "[V6]:PORT" or "HOST". `host` holds NET_HOST_MAX bytes. OK, INVALID. */
enum status address_split(const char *address, char *host, unsigned *port) MUST_USE;

/* Blocks during the lookup. */
bool address_resolves(const char *host);

/* True if every address of `host` is a loopback address: 127.0.0.0/8, ::1. Blocks during the lookup. */
bool address_is_loopback(const char *host);

/* Finds names that mean only this machine's loopback, as Debian sets up for a machine's own name. `digits` gets the
 * first address. Returns false for any other name, and for names that show it themselves (localhost, digits). Blocks
 * during the lookup. */
bool address_is_hidden_loopback(const char *host, char digits[NET_HOST_MAX]);

/* Binds and listens. Calls `accepted` with the non-blocking socket of each new connection; if that returns false, no more are
 * accepted in this turn of the loop. Returns OK; or LOCKED
 * (another process has the port, also after half a second), NOT_FOUND (the name is unknown, or this machine lacks the address),
 * IO or INVALID, with a sentence in `why`. */
enum status listener_open(struct net *net, const char *address, bool (*accepted)(void *context, int fd),
                          void *context, struct listener **listener, struct buffer *why) MUST_USE;

/* Leaves new connections in the kernel's queue for a tenth of a second. */
void listener_pause(struct listener *listener);

/* Stops listening. NULL is allowed. */
void listener_close(struct listener *listener);

/* Begins to connect. Calls `done` once, with the connected non-blocking socket, DIAL_REFUSED or -1, and
 * never before dial_start returns.
 * The dial is freed then. The name is looked up each time, which does not block the loop. All its addresses are
 * tried in order, each for `wait_ms`. If no address can be found for it, `known` is tried, "10.0.0.3:7301" or "": where
 * this name has led before. `why`: the name has no address, as a short sentence; NULL: it has. */
struct dial *dial_start(struct net *net, const char *address, const char *known, unsigned wait_ms,
                        void (*done)(void *context, int fd, const char *why), void *context);

/* Works like dial_start, for a socket that somebody else has connected, or is connecting. Takes `fd`, which may also be a negative
 * errno. */
struct dial *dial_adopt(struct net *net, int fd, void (*done)(void *context, int fd, const char *why),
                        void *context);

/* Cancels the dial; `done` is not called. */
void dial_cancel(struct dial *dial);

/* True if a connected socket is its own other end. This happens when nobody listens at a port from which the kernel
 * also takes ports for outgoing connections: the dialling socket can get this very port. Such a socket would keep the
 * port from its node. Closing it frees the port at once. */
bool socket_is_own_end(int fd);

#endif
