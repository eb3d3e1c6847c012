/* machine/membership/membership.h - who shall be a member: replicated requests, observations and decisions of the
 * policy.
 *
 * The replica's leader proposes facts and requests as entries. The machine, on every node alike, asks the policy (a Lua
 * module, script/extension/policy.h; without one: manual) and keeps its decision as a row. Once the leader has applied
 * its own term's first entry, it acts on that row, through compare-and-set on the configuration's id (raft/raft.h,
 * CHANGE). So a new leader continues where the last one stopped, and no node ever acts on facts that it alone saw.
 *
 * README.md beside this file lists these entries, with their answers and the fields of a change.
 */
#ifndef MACHINE_MEMBERSHIP_MEMBERSHIP_H
#define MACHINE_MEMBERSHIP_MEMBERSHIP_H

#include "machine/machine.h"

enum { MEMBERSHIP_HISTORY_MAX = 256, MEMBERSHIP_INVITED_MAX = 32, MEMBERSHIP_CHANGES_MAX = 64 };

/* From this runtime on, a policy waits for the zones and tags of members, and its transfers are spaced out. */
enum { RUNTIME_POLICY_LIMITS = 4 };

/* Appends what the replica needs to act, a MessagePack map. machine_status.membership_version grows when it changes.
 *
 *   decision       nil, or {index, configuration, by, force, why, changes, members}. configuration: the id that it is
 *                  for; members: the payload of the ENTRY_CONFIGURATION that it asks for, nil for a transfer. While it is
 *                  there, the leader proposes that payload, or transfers leadership. A newer configuration, a transfer's
 *                  new term, or the leader's own ENTRY_MEMBERSHIP takes it away
 *   handing        a transfer was decided, and no observation has said yet who leads
 *   invited        list of {id, address, replaces (0: nobody)}
 *   leader         the node that brought the last observation; 0: there was none
 *   configuration, joint, members   the one applied last: list of {id, address, role, old, is_leader, priority, zone,
 *                  tags, silent_ms, lag, caught_up, steady_ms, parked}, as of cluster time now
 *   observed       list of [id, silent_since_ms, lag, caught_up, parked[, full, slow]] of all members; absent means false
 *   policy         its name: "manual" if none was given
 *   alarm          nil, or why the policy is not asked any more
 *   input_error    only while the policy's input query fails: why
 *   waiting        nil, or {until (cluster time), why}: what the policy waits for
 */
void machine_pack_membership(const struct machine *machine, struct buffer *out);

/* Returns the configuration that was applied last. */
const struct members *machine_members(const struct machine *machine);

/* Appends the history, oldest first: a MessagePack list of {index, configuration, by, force, why, changes, observed,
 * done}. index: of the entry that decided; configuration: the id that it became (0: none, or not yet); observed: the
 * members' facts at that time, a list of {id, role, is_leader, silent_ms, lag, caught_up, steady_ms, parked}, with
 * full and slow if set; done: true, nil while it is under way, or a text that says why it was not done. */
void machine_pack_membership_history(const struct machine *machine, struct buffer *out);

#endif
