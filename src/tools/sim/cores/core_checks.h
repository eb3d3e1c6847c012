/* tools/sim/cores/core_checks.h - checks the invariants of several cores from outside, after every step.
 *
 * Figure 3 of the paper (election safety, log matching, leader completeness, state machine safety; append-only is
 * raft_invariants' own), and the invariants of disks: committed means durable on a majority, an answer leaves when its
 * promise is durable and the leader's, a start finds all durable data, a linearizable read misses nothing. For
 * snapshots (§7): a snapshot has committed entries alone, and the log continues exactly after them. Majorities are
 * those of the configurations in the log (§6), of both sets while they are joint, and one follows another as it may.
 * The first failure stays.
 */
#ifndef TOOLS_SIM_CORES_CORE_CHECKS_H
#define TOOLS_SIM_CORES_CORE_CHECKS_H

#include "tools/sim/cores/core_node.h"

struct core_checks;

/* Watches `count` nodes, which stay where they are as long as the checks live. votes_by_hand: a leader may be elected
 * by messages that no node sent, so the checks do not look for its votes. Owned by the caller. */
struct core_checks *core_checks_new(const struct core_node *const *nodes, uint32_t count, bool votes_by_hand);
void core_checks_free(struct core_checks *checks);

/* NULL, or a sentence about the first failure, and its node. */
const char *core_checks_broken(const struct core_checks *checks);

/* Reports a failure that a world noticed itself (raft_invariants). `number` says where; 0: nowhere in particular. */
void core_checks_break(struct core_checks *checks, uint32_t node, const char *what, uint64_t number);

/* A node was started; a node made a step (or was started), and its write, if any, is in its log; a message leaves. */
void core_checks_started(struct core_checks *checks, uint32_t node);
void core_checks_stepped(struct core_checks *checks, uint32_t node);
void core_checks_sent(struct core_checks *checks, uint32_t node, const struct raft_message *message);

/* Before core_checks_stepped, if disks may lose entries: the event of that step. */
void core_checks_event(struct core_checks *checks, uint32_t node, const struct raft_event *event);

/* A read that began when `floor` was committed is answered at `index`. */
void core_checks_read(struct core_checks *checks, uint32_t node, raft_index floor, raft_index index);

/* The highest index that was ever committed anywhere. */
raft_index core_checks_committed(const struct core_checks *checks);

/* The terms of the entries up to there, by index, as they were first committed. The checks own them. */
const raft_term *core_checks_committed_terms(const struct core_checks *checks);

#endif
