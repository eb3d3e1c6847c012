/* node/ask.h - requests of a node that has no replica yet to a member, over the transport and the TLS of members.
 * Both functions turn the node's loop while they wait, and return early after node_stop. */
#ifndef NODE_ASK_H
#define NODE_ASK_H

#include "node/node_private.h"

enum ask_outcome { ASK_UNHEARD, ASK_BUSY, ASK_REFUSED }; /* only the last is final */

struct ask {
    struct node *node;
    struct node_peer member;  /* the caller sets its id and address */
    struct buffer message;    /* the request, and then the response; the caller frees it */
    struct slice value;       /* the result, within `message` */
    enum ask_outcome outcome; /* of a request that has failed, */
    char why[700];            /* and its message */
    bool answered, done;
};

/* Sends a request on a new connection. `argument` is one packed value, or empty. Returns true if there is a result. */
bool ask_member(struct ask *ask, const char *name, struct slice argument);

void ask_pause(struct ask *ask, unsigned ms);

#endif
