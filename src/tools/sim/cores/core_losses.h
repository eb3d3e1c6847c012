/* tools/sim/cores/core_losses.h - decides whether a leader may lack a committed entry, after disks have lost entries.
 *
 * This is the promise of raft/ballot.c. A leader has each committed entry that a running or starting voter holds. If
 * every loss left evidence, it also has those of the voters that are down. A voter counts as down only if the candidate
 * has waited for it in vain: a request or an answer was lost, or came too late.
 *
 * The promise has two limits. Only the voters in the new leader's log count, so a lost change of voters hides the new
 * ones. And an entry that a later leader has committed is protected only together with that leader's first entry.
 */
#ifndef TOOLS_SIM_CORES_CORE_LOSSES_H
#define TOOLS_SIM_CORES_CORE_LOSSES_H

#include "tools/sim/cores/core_node.h"

/* What a node has learned of the others as a candidate. Nodes are numbered from 0. */
struct core_candidacy {
    raft_term term;
    raft_time began;
    raft_time now;
    bool reached[CORE_NODES_MAX];             /* the voter's answer has arrived, or it has chosen to give none */
    raft_time starting_until[CORE_NODES_MAX]; /* over terms, until this node restarts */
};

struct core_losses {
    const struct core_node *const *nodes;
    uint32_t count;
    raft_term last_led_term;
    struct core_candidacy candidacies[CORE_NODES_MAX];
};

/* An entry, and the term of the leader that committed it. */
struct core_commit {
    raft_index index;
    raft_term term;
    raft_term in;
};

/* Notes the event of a node's last step. */
void core_losses_observe(struct core_losses *losses, uint32_t node, const struct raft_event *event);

/* The most serious loss on any disk so far. */
enum core_loss core_losses_worst(const struct core_losses *losses);

/* `leader` has just been elected. Returns why it may lack an entry that `holder` has, or NULL if it must have it. */
const char *core_losses_excuse_holder(const struct core_losses *losses, uint32_t leader, uint32_t holder);

/* Returns why the new leader may lack a committed entry, or NULL if that breaks the promise. */
const char *core_losses_excuse(const struct core_losses *losses, uint32_t leader, struct core_commit commit);

#endif
