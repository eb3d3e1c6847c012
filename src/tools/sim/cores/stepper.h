/* tools/sim/cores/stepper.h - a few real cores under step-by-step control, for the scenario language.
 *
 * Nothing happens by itself: no randomness, and a node's clock moves only when told. Once the write that it waits for
 * is durable, a core's message goes into the queue from its sender to its receiver. It arrives when the caller delivers
 * it. A write is durable at once, unless the disk is held; the order of write, PERSISTED and messages is that of
 * replica/. After every step the checks of tools/sim/cores/core_checks.h and raft_invariants run.
 *
 * Nodes are named by their ids, 1..nodes. A caller that names a node or a message that does not exist, or steps one
 * that is down, is a CHECK: ask first.
 */
#ifndef TOOLS_SIM_CORES_STEPPER_H
#define TOOLS_SIM_CORES_STEPPER_H

#include "tools/sim/cores/core_checks.h"

enum { STEPPER_SENT_MAX = 1024 /* entries in a message */ };

struct stepper;

struct stepper_options {
    uint32_t nodes;                   /* 1..CORE_NODES_MAX */
    uint32_t entry_bytes;             /* size of an entry in windows */
    uint32_t start_wait_ms;           /* of nodes that restart; at the start of the stepper it is over */
    struct raft_configuration formed; /* the members, of entry 1; none: all nodes vote */
    struct raft_options cores;        /* id, trace and start_wait_ms are the stepper's */
    /* Nobody reads the narrative, and all messages are the nodes' own: so the checks look for a leader's votes, too */
    bool unattended;
    /* Disks may lose the end of a log (stepper_lose), so the cores run as those of real nodes: one that restarts is
     * unconfirmed, the messages on their way to it are dropped, and none ignores a vote request silently */
    bool lossy_logs;
};

/* A message on its way. */
struct stepper_message {
    struct raft_message message;
    struct raft_run *runs; /* terms of the entries that an APPEND_ENTRIES carries; owned by the queue */
    size_t runs_count;
};

enum stepper_read {
    STEPPER_READ_NONE,
    STEPPER_READ_WAITING,
    STEPPER_READ_ANSWERED,
    STEPPER_READ_REFUSED,
    STEPPER_READ_LOST
};

struct stepper *stepper_new(const struct stepper_options *options);
void stepper_free(struct stepper *stepper);
uint32_t stepper_nodes(const struct stepper *stepper);

/* NULL, or a sentence about the first failure. */
const char *stepper_broken(const struct stepper *stepper);

/* The narrative since this was last asked for, lines "ID what", zero-terminated; valid until the next call. */
const char *stepper_trace(struct stepper *stepper);

/* --- nodes ---------------------------------------------------------------------------------------------------------------- */

/* Sets the disk of a node that is down: `last` terms, which do not fall, none above `term`. The first `base` of them
 * are in a snapshot, and in no log. */
void stepper_set_disk(struct stepper *stepper, node_id id, raft_term term, node_id voted_for,
                      const raft_term *terms, raft_index last, raft_index base);

/* Starts a node that is down, from its disk; entries up to `committed` are known to be. `again`: it ran before. */
void stepper_start(struct stepper *stepper, node_id id, raft_index committed, bool again);

/* Ends a node: writes that are not durable are lost, but the first `kept` writes that wait for its disk are there after
 * all. */
void stepper_crash(struct stepper *stepper, node_id id, size_t kept);

/* The node as it is; its core may be asked for its status. */
const struct core_node *stepper_node(const struct stepper *stepper, node_id id);

/* --- events of a node that is up ------------------------------------------------------------------------------------------ */

/* False if the node refused it. */
bool stepper_propose(struct stepper *stepper, node_id id, uint64_t count);

/* A linearizable read begins, by lease if that will do: its number, 1.. over the whole stepper. */
uint32_t stepper_read(struct stepper *stepper, node_id id, bool lease);

/* Returns the outcome of a read; *index: at which it was answered. */
enum stepper_read stepper_read_state(const struct stepper *stepper, uint32_t read, raft_index *index);

/* The link to a peer broke, or is new (RAFT_EVENT_PEER_DOWN, PEER_UP). */
void stepper_link(struct stepper *stepper, node_id id, node_id peer, bool up);

/* The node gets evidence, true or false, that the peer's process has ended (RAFT_EVENT_PEER_GONE). */
void stepper_gone(struct stepper *stepper, node_id id, node_id peer);

/* The node hears that the peer is starting, for `ms` from now; 0: it has finished (RAFT_EVENT_PEER_STARTS). */
void stepper_peer_starts(struct stepper *stepper, node_id id, node_id peer, uint32_t ms);

void stepper_step_down(struct stepper *stepper, node_id id, const char *why);

/* Feed RAFT_EVENT_CHANGE, ABORT_CHANGE, TRANSFER, CAMPAIGN, and return the result. */
enum raft_change stepper_change(struct stepper *stepper, node_id id, const struct raft_configuration *configuration,
                                uint64_t expected_id, bool force);
enum raft_change stepper_abort_change(struct stepper *stepper, node_id id);
enum raft_transfer stepper_transfer(struct stepper *stepper, node_id id, node_id to);
void stepper_campaign(struct stepper *stepper, node_id id);

/* Returns the outcome of its last transfer, as far as there is one. */
enum raft_transfer stepper_transferred(const struct stepper *stepper, node_id id);

/* From now on, restarts included, it can lead, or not, or only if no other node can: as a node whose machine is parked,
 * or waits for another runtime. It gives up leadership; others hear of its standing with its answers. */
void stepper_park(struct stepper *stepper, node_id id, enum raft_standing standing);

/* True if it reads by lease now, by its own clock. */
bool stepper_has_lease(const struct stepper *stepper, node_id id);

/* --- snapshots (§7): of a node that is up -------------------------------------------------------------------------------- */

/* A snapshot up to `index` is made, and the log goes back to after `base`, which is not above that. False if not all up
 * to `index` is committed and durable here; one that is older than what is there changes nothing. */
bool stepper_compact(struct stepper *stepper, node_id id, raft_index index, raft_index base);

/* The snapshots that its leader could give it when it was last offered one: from *first to *last; false: none. */
bool stepper_offered(const struct stepper *stepper, node_id id, raft_index *first, raft_index *last);

/* The offered snapshot up to `index`, or 0, the earliest, is here: the core is told. Returns whether it took it; an
 * offer lasts until the next one, or a crash. */
bool stepper_install(struct stepper *stepper, node_id id, raft_index index);

/* --- time ------------------------------------------------------------------------------------------------------------------ */

/* Milliseconds until a node's next deadline, by its own clock; UINT64_MAX: none, or it is down. */
uint64_t stepper_wake_in(const struct stepper *stepper, node_id id);

/* Moves the clock of a node (0: of all) on by `ms`; then those whose deadline has come are woken, in order. */
void stepper_pass(struct stepper *stepper, node_id id, uint64_t ms);

/* --- messages: a way is from one node to another; `to` 0 is a node outside ----------------------------------------------------- */

uint32_t stepper_count(const struct stepper *stepper, node_id from, node_id to);

/* The message at `place`, 0 the oldest; valid until the queue changes. */
const struct stepper_message *stepper_message(const struct stepper *stepper, node_id from, node_id to,
                                              size_t place);

/* Takes it out of its queue and hands it to its receiver; false if that is down: it is lost. */
bool stepper_deliver(struct stepper *stepper, node_id from, node_id to, size_t place);

void stepper_drop(struct stepper *stepper, node_id from, node_id to, size_t place);

/* Puts a copy at the end of the queue. */
void stepper_duplicate(struct stepper *stepper, node_id from, node_id to, size_t place);

/* Hands a message made by hand to a node that is up (message->to); `runs` are borrowed. */
void stepper_receive(struct stepper *stepper, const struct raft_message *message, const struct raft_run *runs,
                     size_t runs_count);

/* A cut way loses the messages on it, and those that are sent on it until it is mended. */
void stepper_cut(struct stepper *stepper, node_id from, node_id to, bool cut);

/* --- disks ------------------------------------------------------------------------------------------------------------------ */

/* While it is held, writes wait for stepper_persist; letting go of it persists what waits. */
void stepper_hold_disk(struct stepper *stepper, node_id id, bool held);

/* The first `count` writes that wait become durable at once, as one group. Returns how many did. */
size_t stepper_persist(struct stepper *stepper, node_id id, size_t count);

/* Writes that wait. */
size_t stepper_waiting(const struct stepper *stepper, node_id id);

/* The next write fails: nothing of it is on the disk, and the node ends. */
void stepper_fail_disk(struct stepper *stepper, node_id id);

/* The next entries that it is to send cannot be read from its disk: the node ends. */
void stepper_fail_read(struct stepper *stepper, node_id id);

/* A copy is made of what its disk holds now; of a node that is down: the last copy takes the place of its disk (none:
 * as wiped), or it is empty. Such a node has forgotten what it promised: a caller that sets back too many gets what a
 * cluster gets. */
void stepper_copy_disk(struct stepper *stepper, node_id id);
void stepper_set_back(struct stepper *stepper, node_id id);
void stepper_wipe(struct stepper *stepper, node_id id);

/* With `lossy_logs`: core_node_lose. A leader that then lacks a committed entry fails the checks, in either case; the
 * sentence says "an allowed loss" if tools/sim/cores/core_losses.h excuses it. */
void stepper_lose(struct stepper *stepper, node_id id, uint64_t count, enum core_loss loss);

/* While they are held, a message with entries waits until these are read from the node's disk, the latest for each
 * peer. Then it is sent if the node still leads that term, and SENT comes. Messages without entries go. */
void stepper_hold_entries(struct stepper *stepper, node_id id, bool held);

/* The highest index that was ever committed anywhere. */
raft_index stepper_committed(const struct stepper *stepper);

#endif
