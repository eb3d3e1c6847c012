/* node/ask.h - requests of a node that has no replica yet to a member, over the transport of members.
 * ask_member and ask_pause turn the node's loop while they wait, and return early after node_stop. */
#ifndef NODE_ASK_H
#define NODE_ASK_H

#include "node/node_private.h"

/* Why a request has failed. Each value says more about the cluster than those before it. */
enum ask_outcome {
    ASK_SILENT,
    ASK_DISTRUSTED, /* this node does not trust the member's certificate */
    ASK_DENIED,     /* by this member; another may already know a new token */
    ASK_LEADERLESS,
    ASK_BUSY,
    ASK_REFUSED
};

struct ask_failure {
    enum ask_outcome outcome;
    int exit_code; /* of `tidelock start` */
    char why[1200];
};

struct ask {
    struct node *node;
    struct node_peer member;    /* the caller sets its id and address */
    struct slice value;         /* the last result, or the data of the last error; within `response` */
    struct ask_failure failure; /* the one with the highest outcome since the caller cleared it */
    struct buffer response;
    struct buffer token;     /* packed; empty: none */
    struct tls_context *tls; /* NULL: requests are not encrypted */
    struct tls *session;     /* of member.connection, which owns it */
    bool done;
};

/* Reads the token and the keys of the node's options. Returns an exit code. Call ask_close in either case. */
int ask_open(struct ask *ask, struct node *node);
void ask_close(struct ask *ask);

/* Sends a request on a new connection. `argument` is one packed value, or empty. Returns true if there is a result. */
bool ask_member(struct ask *ask, const char *name, struct slice argument);

/* Records a failure, unless one with a higher outcome is recorded. Returns false. */
bool ask_fail(struct ask *ask, enum ask_outcome outcome, int exit_code, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

void ask_pause(struct ask *ask, unsigned ms);

/* Returns a field of a packed map; 0 if it is absent, or no whole number. */
uint64_t ask_number(struct slice map, const char *name);

#endif
