/* replica/shared/answers.h - answers to the node that has forwarded a request. Private to replica/. */
#ifndef REPLICA_SHARED_ANSWERS_H
#define REPLICA_SHARED_ANSWERS_H

#include "replica/replica.h"

struct pending;

/* Sends the answer to request->origin. Without a link it is kept for as long as the client waits. */
void answers_send(struct replica *replica, const struct pending *request, bool ok, bool definite, uint64_t index,
                  struct slice value);
/* Once a turn: sends what was kept. */
void answers_turn(struct replica *replica);
/* Whether this node has ended, and the node that made this link has got all its answers. */
bool answers_all_sent(struct replica *replica, const struct link *link);
void answers_free(struct replica *replica);

/* Whether a refusal at entry `index` also says what became of earlier attempts (index 0: it is of no entry). */
bool answers_settle(const struct pending *request, uint64_t index, struct slice error);
/* Packs the error that is answered if it does not: the outcome is unknown. */
void answers_pack_lost(struct slice error, struct buffer *out);

void answers_check_invariants(const struct replica *replica);

#endif
