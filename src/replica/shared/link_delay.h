/* replica/shared/link_delay.h - a leader finds out on which of its links the messages wait for too long.
 *
 * Entries that stay unacknowledged may wait for a link, or for a follower's disk. Heartbeats share the link's queue, but a
 * follower answers them without its disk or state machine. So the leader times one round of heartbeats on each link.
 * Only an answer or a receipt can mark a link as slow, because a follower that says nothing may be frozen.
 */
#ifndef REPLICA_SHARED_LINK_DELAY_H
#define REPLICA_SHARED_LINK_DELAY_H

#include "replica/replica_private.h"

/* Notes that an AppendEntries of this round is being sent on the link. */
void link_delay_sent(const struct replica *replica, struct link *link, uint64_t round);
/* Notes that the peer has answered this round; 0: it is still receiving a frame. */
void link_delay_answered(const struct replica *replica, const struct peer *peer, uint64_t round);
/* Forgets all measurements, because another node leads. */
void link_delay_forget(struct replica *replica);

/* True if the link to the peer is open, and its last timed round was late. */
bool link_delay_is_high(const struct peer *peer);
/* For how long that has been so; 0: it is not, or too briefly for a report. */
uint64_t link_delay_reported_ms(const struct replica *replica, const struct peer *peer);

#endif
