/* net/client/absence.h - detects requests that their clients abandoned while this node was away.
 *
 * A client that gives up on a frozen or unplugged node closes its connection, and continues at another node. Its request still
 * arrives when the node returns, and would overwrite the client's later writes.
 *
 * A node is away once it has had no contact with its cluster for an election timeout. It then checks the next request of each older
 * connection. If the client has closed its side, the connection is abandoned. All times are milliseconds of the boot clock.
 */
#ifndef NET_CLIENT_ABSENCE_H
#define NET_CLIENT_ABSENCE_H

#include "net/socket/connection.h"

/* The owner sets the first three fields, and zeroes the others. */
struct absence {
    /* Returns until when the node, if it runs, counts as in contact; 0: it has no leader. UINT64_MAX: it cannot be away. */
    uint64_t (*contact_until)(void *context);
    void *context;
    uint32_t timeout_ms;
    uint64_t contact_at;   /* 0: it has yet to find its first leader, which is no absence */
    uint64_t cutoff;       /* a connection without input since then is an older one; 0: the node was never away */
    uint64_t checks_until; /* input that was sent during the absence has arrived by then */
    bool is_away;
    uint64_t away_ms;    /* the longest absence since the checks began */
    uint64_t refusals;   /* of abandoned requests, since the start */
    uint64_t logged;     /* so many of them are in the log */
    uint64_t refused_at; /* the last of them */
};

/* The state of one connection. Zeroed at first. */
struct absence_client {
    uint64_t input_at;
    /* Its input waits until then; 0: it is not being checked. Zero it once a request is taken. */
    uint64_t close_due;
    bool abandoned;
};

/* Call it once a turn. */
void absence_update(struct absence *absence, uint64_t now);

/* Notes an absence of any length that ended at `at`. Clients leave an unplugged leader well within an election timeout. */
void absence_note_return(struct absence *absence, uint64_t at);

/* Call it before input is parsed. May set client->abandoned. True: keep the input until client->close_due, and call again. */
bool absence_delays_input(struct absence *absence, struct absence_client *client,
                          const struct connection *connection, uint64_t now);

/* Counts a refused request. Its sender is gone, so absence_update logs the sum once an election timeout has passed without another. */
void absence_count_refusal(struct absence *absence, uint64_t now);

#endif
