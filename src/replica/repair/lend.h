/* replica/repair/lend.h - answers the questions of a peer that mends its log (replica/repair/fetch.h). An answer also
 * offers this node's snapshot, if that includes the entry (replica/repair/borrow.h). */
#ifndef REPLICA_REPAIR_LEND_H
#define REPLICA_REPAIR_LEND_H

#include "replica/replica.h"

/* Takes a question FETCH. It is dropped if too many are being answered: the peer asks again. */
void lend_asked(struct replica *replica, node_id from, const struct message_fetch *question);

/* Takes back the job LEND for a peer. */
void lend_read(struct replica *replica, const struct log_job *job);

#endif
