/* node/first_token.h - the first token of a cluster whose clients need one. Private to node/.
 *
 * A node that forms such a cluster at a person's terminal makes a token "first-admin", and prints it there once the cluster
 * has stored its hash. If several do, only one can store a token of this name, and the others print none. Nothing keeps the
 * token itself, so it is in no log and no file. Without a terminal, and after a restart, the log says which command makes the
 * first token, if there is none.
 */
#ifndef NODE_FIRST_TOKEN_H
#define NODE_FIRST_TOKEN_H

#include <ev.h>

#include "base/secret.h"
#include "base/sha256.h"
#include "node/secure.h"
#include "replica/replica.h"

/* The number of these requests of the node's own. Calls of clients have larger ones (net/client/client.c). */
enum { FIRST_TOKEN_CALL = 2 };

struct first_token {
    struct ev_loop *loop; /* NULL: nothing is to do, or all is done */
    const struct node_keys *keys;
    int terminal; /* where the token is printed; -1: nowhere */
    bool asking;  /* a request has no answer yet */
    bool looked;  /* the last answer was the list of tokens; `some` says whether it had any */
    bool some;
    raft_index listed_at;           /* the list is of the state at this index */
    ev_timer pause;                 /* until the next request */
    char secret[SECRET_TEXT_BYTES]; /* with a terminal; else "" */
    uint8_t hash[SHA256_BYTES];
};

/* Begins, if clients need a token. `forms`: this node starts for the first time, with its cluster. `keys` is borrowed. */
void first_token_open(struct first_token *first, struct ev_loop *loop, const struct node_keys *keys, bool forms);
void first_token_close(struct first_token *first);

/* Once a turn, before the replica's. */
void first_token_turn(struct first_token *first, struct replica *replica, const char *address,
                      struct replica_time now);

/* Takes the answer to FIRST_TOKEN_CALL. */
void first_token_answer(struct first_token *first, const struct replica_reply *reply);

#endif
