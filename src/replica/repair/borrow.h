/* replica/repair/borrow.h - a node that mends its log fetches the snapshot of any peer, in place of entries that all have
 * compacted.
 *
 * A leader would send its snapshot. But there may be no witness (fetch.h), and so no leader: the only node with a snapshot
 * is behind, or mends, too. A snapshot holds only committed entries, so it does not matter who sends it. A peer offers
 * its file in each answer about an entry that the file includes (lend.h). The node takes an offer when it has wanted
 * the same entry for two election time-outs. The transfer is that from a leader (replica/snapshot/receive.h).
 *
 * The node builds a state from the file, to check it. Then it stores the peer's term, publishes the file, and starts
 * again. The start treats the log as Figure 13 does: the entries after the snapshot stay if they follow it. So the node
 * gives up no entry that can be committed, and owes none. The term comes first, because a leader of an earlier one may
 * lack entries of the snapshot.
 *
 * A damaged log whose later entries do not follow the snapshot is not cut. The node mends again, and wants the entry
 * after the snapshot.
 *
 * A node that has lost the end of its log takes no offer. It needs a witness in any case, and a later term would make it
 * owe more. Private to replica/repair/.
 */
#ifndef REPLICA_REPAIR_BORROW_H
#define REPLICA_REPAIR_BORROW_H

#include "replica/replica.h"

/* The node wants another entry: it leaves some time to peers that have it, and to witnesses. */
void borrow_put_off(struct replica *replica);

/* Takes the offer in a peer's answer to FETCH, if there is one. */
void borrow_offered(struct replica *replica, node_id from, const struct message *message);

/* Returns the peer whose snapshot is being fetched or checked; 0: none. */
node_id borrow_lender(const struct replica *replica);

/* Begins the job ADOPT if the file is there and whole, and returns true then. The log must not be being written. */
bool borrow_adopt(struct replica *replica);

/* Takes back that job, and starts the node again. */
void borrow_adopted(struct replica *replica, const struct log_job *job);

#endif
