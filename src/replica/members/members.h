/* replica/members/members.h - membership and leadership handover; data.h has their state. Private to replica/. */
#ifndef REPLICA_MEMBERS_MEMBERS_H
#define REPLICA_MEMBERS_MEMBERS_H

#include "replica/members/data.h"
#include "replica/replica.h"

struct peer;
struct pending;

void members_init(struct replica *replica, const char *address);
void members_check_invariants(const struct replica *replica);

/* --- members.c: the peers follow the configurations in the log --- */

/* A leader has spoken, or the node starts. It judges from here for how long it has been without a leader. */
void members_heard_leader(struct replica *replica);
/* An AppendEntries has reported this commit index. */
void members_heard_commit(struct replica *replica, raft_index commit);
/* After each step of the core: drops superseded configurations, and follows the active one. */
void members_follow(struct replica *replica);
/* Makes a peer of each member, gives it its role, and drops peers that are no longer needed. */
void members_sync(struct replica *replica);
/* Takes the address in a HELLO of the peer, which may confirm that it has moved again. */
void members_hear_address(struct replica *replica, const struct peer *peer, struct slice address);
/* Once a turn: reviews the peers, and stops this node if it was removed. */
void members_turn(struct replica *replica);
/* When members_turn is to be called again at the latest (boot_ms). */
uint64_t members_wake_at(const struct replica *replica);
void members_free(struct replica *replica);

/* Before a HELLO is judged: gives a member its place back, if another node took it by speaking for a newer
 * configuration. */
void members_take_back(struct replica *replica, const struct message_hello *hello);
/* Makes a peer of a node that is a member in a newer configuration than this node knows. NULL: the table is full, or the
 * member that has this id here is linked. */
struct peer *members_adopt(struct replica *replica, const struct message_hello *hello);
/* Whether the node with this id that speaks to this one is another directory than the member that the log names. */
bool members_is_stray(const struct replica *replica, node_id id);
/* Whether the sender was removed, and has to hear it from this node. */
bool members_was_removed(const struct replica *replica, const struct message_hello *hello);

/* Whether this node may stop when others say that it is not a member. A node that joins may hear that from nodes that do
 * not know of it yet. So it stops only after a long time without a leader. */
bool members_may_end(const struct replica *replica);
/* The configuration at this entry does not list this node: stops it as SIGTERM does. Requests in progress are answered, and
 * later ones hear that they should ask another node. */
void members_leave(struct replica *replica, raft_index configuration);

/* Call this at the start, when the log was read. If the log ends with this node's removal, the cluster may have let it in
 * again since. So the node waits long for a leader before it trusts its log and stops. */
void members_start(struct replica *replica);

/* --- membership_change.c --- */

/* Reads what the machine says of members: the bytes of machine_pack_membership, or none. */
void change_heard(struct replica *replica, struct slice packed);
/* Once a turn: the leader takes the next step of the decision. */
void change_turn(struct replica *replica);
/* The core has ended a transfer. If it was the decision, and has failed, the machine hears why. */
void change_transfer_ended(struct replica *replica);

/* --- observations.c --- */

/* Once a turn: the leader proposes what has changed, where a policy or a change of members needs it. */
void observations_turn(struct replica *replica);
/* False while a new leader cannot observe yet. A request to change members must wait for that. */
bool observations_are_ready(const struct replica *replica);
/* Proposes what has changed before a request to change members, which the machine judges by it. */
void observations_before_request(struct replica *replica);

/* --- leadership_transfer.c --- */

/* Serves tidelock.transfer at the leader. The request ends when the other node leads, or when the transfer has
 * failed. */
void leadership_transfer_serve(struct replica *replica, struct pending *request);
/* Once a turn: tells the core which members can lead. */
void leadership_transfer_turn(struct replica *replica);
/* The core has said whether a transfer began or failed. */
void leadership_transfer_effects(struct replica *replica);
/* True if this node will not take over. It then says so to the leader, which passes that to the second function. */
bool leadership_transfer_declines(struct replica *replica, const struct message *timeout_now);
void leadership_transfer_declined(struct replica *replica, node_id by, uint64_t transfer);
/* Some node leads: answers those who asked for a transfer. */
void leadership_transfer_leader_known(struct replica *replica);
/* Last in a turn: a stopping leader gives up leadership, once the requests in its log are answered. */
void leadership_transfer_end(struct replica *replica);

/* --- give_way.c --- */

/* Once a turn, after the core has heard who can lead. */
void give_way_turn(struct replica *replica);
/* Hands over or steps down, and returns true, if the reason holds, its pause is over, and there is a successor. */
bool give_way_for(struct replica *replica, enum give_way_reason reason);
/* False if this node has given up lately for slow links, and the leader that sends this TimeoutNow can just as well stay. */
bool give_way_admits_handover(struct replica *replica, const struct message *timeout_now);
/* The disk has space again, so the next full disk causes a handover at once. */
void give_way_disk_recovered(struct replica *replica);

/* Tells the core whether a full disk keeps this node from campaigning. */
void give_way_tell_core(struct replica *replica);

/* An operator wants this node to lead that term, so it does so even while it is far behind. */
void give_way_note_order(struct replica *replica, raft_term term);

/* True if this node is full, and recently gave up leadership for that reason. It then refuses a transfer to it. */
bool give_way_has_yielded(const struct replica *replica);

/* Whether the peer would have to give way in turn: it is full, or lacks the snapshot that a parked member waits for. */
bool give_way_would_follow(const struct replica *replica, const struct peer *peer);

/* --- moved.c --- */

/* The address at which this node looks for the member. Borrowed. */
const char *moved_address(const struct replica *replica, const struct member *member);
/* Takes the address in a HELLO of that member. */
void moved_hear(struct replica *replica, node_id id, struct slice address);
/* Once a turn: asks the cluster to note this node's new address, until the log has it. */
void moved_turn(struct replica *replica);

/* --- joining.c --- */

/* Refuses a join that this leader can see to be wrong. True: the request has ended. */
bool joining_refuse(struct replica *replica, struct pending *request);

/* Once a turn: asks for a change if this node was started with other attributes than the configuration has. */
void attributes_turn(struct replica *replica);

/* Notes up to which committed entry this follower's log is the leader's: it keeps those under every later leader
 * (links/hello.c). */
void members_note_held(const struct replica *replica, struct peer *peer, const struct raft_message *message);
/* Notes which data directory a founding member has, while the cluster forms. 0: that is unknown again. */
void members_identify_founder(struct peer *peer, uint64_t incarnation);
/* Notes the boot that a peer's HELLO names. `answered`: the HELLO came on a link that this node has dialled. */
void members_heard_boot(struct peer *peer, struct life boot, bool answered);

#endif
