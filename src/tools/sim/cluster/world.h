/* tools/sim/cluster/world.h - replicas on virtual time: the real replica, storage, machine and Lua over modelled threads,
 * wires and disks.
 *
 * Jobs of the log and of the machine take time and are done in order; a crash may fall between a write and its report.
 * Connections are streams of bytes that arrive in pieces; they can be cut, broken and stalled. One heap of events, one
 * seed. After each event: no request has two ends, and no two machines differ at an index. Nodes are numbered from 0
 * here; node i has the id i + 1.
 */
#ifndef TOOLS_SIM_CLUSTER_WORLD_H
#define TOOLS_SIM_CLUSTER_WORLD_H

#include "replica/replica.h"
#include "tools/sim/cluster/transcript.h"

struct replica_world;
struct members; /* wire/members.h */

enum { REPLICA_WORLD_NODES_MAX = 7, REPLICA_WORLD_NOBODY = 255, REPLICA_WORLD_LINE_BYTES = 128 };

struct replica_world_options {
    uint64_t seed;
    uint32_t nodes;
    uint32_t delay_ms_max; /* of bytes on their way, from 1 */
    uint32_t write_ms_max; /* of a log job, from 0; twice: until it is done, and until that is known */
    uint32_t apply_ms_max; /* of a machine job, from 0 */
    /* Of a job of the snapshot thread, from 0: twice, as for the log; a tenth: of a transfer's. */
    uint32_t snapshot_ms_max;
    /* Of a reader's job: a query that takes long, a look after the state; 0: four times a machine's */
    uint32_t view_ms_max;
    uint32_t election_ms;
    uint32_t heartbeat_ms;
    size_t lua_bytes_max;
    uint64_t scrub_rate;    /* 0: off */
    uint64_t sweep_rows;    /* that an entry takes away of what deploys leave; 0: as a real node */
    size_t events_bytes;    /* of events kept at each node; 0: as a real node */
    size_t cache_bytes;     /* of recent records at each node; 0: as a real node */
    uint64_t segment_bytes; /* of the log; 0: 256 KiB */
    struct replica_snapshots snapshots;
    /* Of the modules: each machine holds its state against them after each entry, and parks never */
    bool invariants;
    bool no_pre_vote;
    bool link_deadlines; /* as in struct replica_options */
    bool
        awaits_init; /* likewise; without it, each new directory is one that a script has marked (storage/identity.h) */
    bool keep_log;      /* for replica_world_log */
    bool record;        /* for replica_world_take_events */
    bool offers_writes; /* the log thread begins the next write by itself, as on a real node */
    bool gathers;       /* a node's turn may come after several things that happened to it, as on a real one */
    bool at_once;       /* what a node's loop runs of the machine's jobs takes no time, as on a real one */
};

struct replica_world_reply {
    uint32_t replies; /* 0: none yet; 1 */
    bool node_died;   /* the node that was asked is gone: no reply will come */
    bool ok;
    bool definite;
    uint64_t index;
    uint64_t at;        /* virtual ms */
    struct slice value; /* valid until the world is freed */
};

struct replica_world_status {
    bool up;
    bool paused;
    bool stopping;      /* it was told to end, and hands over what it leads */
    uint64_t writes_ms; /* until its disk has done what it was given */
    bool raft;          /* formed, as far as raft is concerned */
    uint32_t role;      /* enum raft_role */
    uint64_t term;
    uint64_t leader;
    uint64_t commit;
    uint64_t last;
    uint64_t applied;
    uint64_t digest_hi, digest_lo;
    uint64_t stamp_ms;  /* the machine's cluster time */
    uint64_t timers;    /* that wait there */
    uint64_t runtime;   /* by which rules it computes (script/language/runtime.h) */
    uint64_t parked_at; /* of the machine */
    bool migrating;     /* a mount's rows, a step at a time */
    bool parked;        /* it answers nothing; why: */
    char parked_why[256];
    uint64_t scrubbed;
    uint64_t cluster_id;
    uint64_t incarnation;
    uint32_t formation;
    uint64_t base;                          /* the log begins after it */
    uint64_t snapshot;                      /* index of the newest that counts here; 0: none */
    uint64_t agreed;                        /* digests were agreed on there last */
    uint64_t taken, failed, sent, received; /* snapshots, in this life */
    uint64_t fetched;                       /* bytes of them */
    bool mending, owes;                     /* its log is damaged; has yet to get back what it lost */
    uint64_t mended;
    bool differs;
    bool installing; /* a leader's snapshot is about to count */
    int fatal_code;  /* of the last life that ended itself; 0: none did */
};

/* The facts that callers ask of a node all the time. The whole status takes longer. */
struct replica_world_look {
    bool up;
    bool paused;
    bool raft;     /* formed, as far as raft is concerned */
    uint32_t role; /* enum raft_role */
    uint64_t term;
    uint64_t log_until; /* when the log thread ends the jobs that it has now */
};

/* The cluster line of `nodes` members, 1 and up, at the addresses by which their nodes find each other. */
void replica_world_line(uint32_t nodes, char line[REPLICA_WORLD_LINE_BYTES]);

/* All nodes are down at first. `line` and `bundles` (a MessagePack list) are what each is first started with. */
struct replica_world *replica_world_new(const struct replica_world_options *options, const char *line,
                                        struct slice bundles);
void replica_world_free(struct replica_world *world);

/* From its next start on the node says that its runtime is of that version; of all others it is 0. */
void replica_world_runtime(struct replica_world *world, uint32_t node, uint64_t version);
/* From its next start on the node knows no newer rules than these (script/language/runtime.h); 0: the newest. */
void replica_world_rules(struct replica_world *world, uint32_t node, uint64_t newest);
/* From its next start on the node holds the cluster at this runtime, as with `start --runtime`; 0: it does not. */
void replica_world_hold_runtime(struct replica_world *world, uint32_t node, uint64_t runtime);
/* From its next start on the node says that it has this priority, 0 to 100: as `start --priority`. */
void replica_world_priority(struct replica_world *world, uint32_t node, uint8_t priority);
/* Returns the zone, tags and priority of the node's next start. The caller may change them. */
struct replica_self *replica_world_self(struct replica_world *world, uint32_t node);

/* What the policy and the snapshot format have done, summed over all nodes and their restarts. */
struct replica_world_hooks {
    uint64_t observe, review, admit; /* calls of the policy */
    uint64_t round_trips;            /* snapshots that were written and read back in the deployed format */
    char format_error[1024];         /* the first one; empty: there was none */
    char policy_error[1024];         /* likewise */
};
const struct replica_world_hooks *replica_world_hooks(const struct replica_world *world);

/* From its next start on the node has so much memory for its services, where the others have options.lua_bytes_max. */
void replica_world_memory(struct replica_world *world, uint32_t node, size_t lua_bytes_max);

/* From its next start on, the node pauses while its views hold more than this (replica/state/pause.c). The world checks that it
 * applies no entry meanwhile, and that a pause waits only for the node's own threads. */
void replica_world_view_room(struct replica_world *world, uint32_t node, struct tree_room room);

/* What such pauses have caused, summed over all nodes and their restarts. */
struct replica_world_pauses {
    uint64_t begun;
    uint64_t recalled;         /* long queries that waited for a reader */
    uint64_t interrupted;      /* long queries that had begun to run */
    uint64_t handovers;        /* that a paused leader began */
    uint64_t cancelled;        /* snapshots of low priority */
    uint64_t formats_given_up; /* for the default format */
    uint64_t installed;        /* leaders' snapshots that arrived during a pause */
};
const struct replica_world_pauses *replica_world_pauses(const struct replica_world *world);

/* Sets what a node is started with from now on, if it differs from the others. Without a line it joins:
 * replica_world_joiner. */
void replica_world_flags(struct replica_world *world, uint32_t node, uint64_t id, const char *line,
                         struct slice bundles);

/* Starts a node that is down, unless it is starting already. False: it refused; replica_world_fatal says why. */
bool replica_world_start(struct replica_world *world, uint32_t node);
/* From now on, half of the starts take up to `ms_max`; 0: none takes time. A starting node answers members with
 * link_starting_bytes. It reads its files at the end of that time, and its status is `up` only then. */
void replica_world_slow_starts(struct replica_world *world, uint32_t ms_max);
/* Restarts the node, and that start never ends. */
void replica_world_hang_start(struct replica_world *world, uint32_t node);
void replica_world_crash(struct replica_world *world, uint32_t node);
/* Where others find it. */
enum { REPLICA_WORLD_ADDRESS_BYTES = 16 };
void replica_world_address(uint32_t node, char address[REPLICA_WORLD_ADDRESS_BYTES]);

/* The members as this node's log has them; *pending: a change is under way there. False: it is down, or knows none. */
bool replica_world_members(const struct replica_world *world, uint32_t node, struct members *members,
                           bool *pending);

/* Prepares a directory as `start --join` does before the node runs: makes its identity, if it has none. With the id of
 * a cluster that has let the node in, completes the identity. Returns the incarnation; 0: the disk did not take it. */
uint64_t replica_world_joiner(struct replica_world *world, uint32_t node, uint64_t cluster_id);
/* SIGTERM: replica_stop; the node ends once it has drained. */
void replica_world_stop(struct replica_world *world, uint32_t node);
const char *replica_world_fatal(const struct replica_world *world, uint32_t node);
/* Why the node ended itself, or refused to start, since this was asked last, though its disk had done all that it was
 * told; NULL: it did not. Valid until it starts again. */
const char *replica_world_ended(struct replica_world *world, uint32_t node);

/* From now on the sink gets everything that happens, line by line (tools/sim/cluster/transcript.h); a sink without a function
 * ends that. Its context must live as long as the world. The caller may add lines of its own, at replica_world_now. */
void replica_world_trace(struct replica_world *world, struct trace_sink sink);
struct transcript *replica_world_transcript(struct replica_world *world);

/* Runs for `ms`. NULL, or what was found broken (valid until the world is freed). */
const char *replica_world_run(struct replica_world *world, uint64_t ms);
/* Like replica_world_run, but ends earlier when a script may want to look: a request ended, a stream may have news, or a
 * node started, ended, paused, or changed its role or term. While messages are recorded, it also ends after a frame. */
const char *replica_world_run_to_news(struct replica_world *world, uint64_t ms);
/* Whether that call found news, which can also happen in its last ms. */
bool replica_world_stopped_for_news(const struct replica_world *world);

/* With options.record: makes all nodes report their progress, and adds the event `frame`, with the entry that each state
 * machine has applied. A frame also follows by itself, within 1 ms, when any node reports progress. */
void replica_world_record_frame(struct replica_world *world);
/* With options.record: returns the events of the nodes since the last call, as JSON lines (replica_log_events). They are
 * valid until the world is used again. */
struct slice replica_world_take_events(struct replica_world *world);
/* With options.record: whether those events include the Raft messages between the nodes. */
void replica_world_record_messages(struct replica_world *world, bool on);
uint64_t replica_world_now(const struct replica_world *world);
uint64_t replica_world_hash(const struct replica_world *world);
uint64_t replica_world_events(const struct replica_world *world);
/* Bytes of all files on a node's disk, with what is still to be made durable. */
uint64_t replica_world_disk_bytes(struct replica_world *world, uint32_t node);
/* Snapshots that came to count because they were taken, and leaders' that were installed, in all lives. */
uint64_t replica_world_taken(const struct replica_world *world);
uint64_t replica_world_installed(const struct replica_world *world);
/* Whether the log of a running node has a seal that covers this state, which some node had. */
bool replica_world_has_sealed(const struct replica_world *world, const struct replica_world_status *state);
/* The highest index that was ever committed. */
uint64_t replica_world_committed(const struct replica_world *world);

/* With options.keep_log: whole records, 1 .. of all that a machine has applied; valid until the world runs on. */
struct slice replica_world_log(const struct replica_world *world);

/* Sends a request to a node. Returns its number, for replica_world_reply. `args`: one MessagePack list. Of the
 * requests that a real node answers beside its replica, there are only tidelock.init, tidelock.snapshot and tidelock.rebuild. */
uint32_t replica_world_request(struct replica_world *world, uint32_t node, struct slice name, struct slice args,
                               uint32_t timeout_ms, bool stale, bool forward, bool query_only);
uint32_t replica_world_ask(struct replica_world *world, uint32_t node, const struct request *request);
struct replica_world_reply replica_world_reply(const struct replica_world *world, uint32_t request);
/* Whether it has a reply, or will never have one: cheaper to ask again and again. */
bool replica_world_settled(const struct replica_world *world, uint32_t request);
/* tidelock.snapshot, answered as a request is. */
uint32_t replica_world_snapshot(struct replica_world *world, uint32_t node, uint32_t timeout_ms);
/* The memory of its machine has run out, by no fault of the log: it parks with its next job. False: it is down, or
 * parked. */
bool replica_world_starve(struct replica_world *world, uint32_t node);

/* Lets this node's state differ from the others' until it is replaced, or the node restarts. */
void replica_world_distrust(struct replica_world *world, uint32_t node);
/* tidelock.rebuild. */
uint32_t replica_world_rebuild(struct replica_world *world, uint32_t node, uint32_t timeout_ms);
/* Memory rots: a bit of a row of a node's state flips, about the one of this rank; `what` names it. False: none
 * could. */
bool replica_world_rot(struct replica_world *world, uint32_t node, uint64_t rank, struct buffer *what);

/* Asks a node's machine at once, past consensus: for verdicts when all is at rest. The bytes are a MessagePack value
 * (or the error map), at the end of `out`; true: it is an answer. */
bool replica_world_peek(struct replica_world *world, uint32_t node, struct slice name, struct slice args,
                        struct buffer *out);
/* The machine of a node that is up, borrowed until the world runs on: for verdicts when all is at rest. */
struct machine *replica_world_machine(struct replica_world *world, uint32_t node);
void replica_world_status(const struct replica_world *world, uint32_t node, struct replica_world_status *status);
struct replica_world_look replica_world_look(const struct replica_world *world, uint32_t node);
/* Appends the answer of a node that is up to tidelock.status: a MessagePack map. */
void replica_world_pack_status(const struct replica_world *world, uint32_t node, struct buffer *out);
/* The node that leads in the highest term; REPLICA_WORLD_NOBODY. */
uint32_t replica_world_leader(const struct replica_world *world);

/* Wires: no connection from -> to can be made or kept; the one there is breaks once; bytes stop arriving for a
 * while. */
void replica_world_cut(struct replica_world *world, uint32_t from, uint32_t to, bool cut);
void replica_world_break(struct replica_world *world, uint32_t from, uint32_t to);
void replica_world_stall(struct replica_world *world, uint32_t from, uint32_t to, bool stalled);
/* With `step` 0, the open connections from -> to go silent for good, as behind a proxy that still acknowledges: neither bytes
 * nor an end pass in either direction. Otherwise the next connection does, at its `step`-th event. Later ones work. */
void replica_world_silence(struct replica_world *world, uint32_t from, uint32_t to, uint32_t step);
/* Each connection carries at most so many bytes a second from -> to, from its next frame on; 0: any number. */
void replica_world_bandwidth(struct replica_world *world, uint32_t from, uint32_t to, uint32_t bytes_per_second);
/* Whether cuts refuse connections, as a firewall may: false evidence that a node has ended. At first they are silent. */
void replica_world_reject(struct replica_world *world, bool rejects);
/* The far end of the link from -> to is gone, and the near one keeps sending until the link breaks. */
void replica_world_half_open(struct replica_world *world, uint32_t from, uint32_t to);
/* The queue of the links from -> to is nearly full: it takes no frame larger than this. 0: it takes all. */
void replica_world_room(struct replica_world *world, uint32_t from, uint32_t to, uint32_t bytes);
/* The bulk link from -> to breaks, if there is one: true. */
bool replica_world_break_bulk(struct replica_world *world, uint32_t from, uint32_t to);

/* Faults for frames of the core (RAFT messages): so many parts in a million are lost, doubled, or overtaken by the next
 * one. */
struct replica_world_loss {
    uint32_t lost;
    uint32_t doubled;
    uint32_t overtaken;
};
void replica_world_lose(struct replica_world *world, struct replica_world_loss loss);
/* A member with a bug: of all frames that this node sends, so many parts in a million say something absurd
 * (tools/sim/cluster/absurd_message.h). */
void replica_world_babble(struct replica_world *world, uint32_t node, uint32_t parts);
/* Bytes are on their way for 1 to this many ms. */
void replica_world_delay(struct replica_world *world, uint32_t delay_ms_max);
/* Bytes from one node to another take latency_ms longer. A delay_ms_max other than 0 replaces that of the world for them. */
void replica_world_link(struct replica_world *world, uint32_t from, uint32_t to, uint32_t latency_ms,
                        uint32_t delay_ms_max);
/* Returns the replica of a node, to check a client's rights as a real node's port does; NULL if the node is down. */
const struct replica *replica_world_replica(const struct replica_world *world, uint32_t node);

/* Opens a connection to a node from outside and sends these bytes; -> its number. */
uint32_t replica_world_say(struct replica_world *world, uint32_t node, struct slice bytes);
/* Returns the bytes that have come back on it so far; *open: the node has not closed it. */
struct slice replica_world_heard(const struct replica_world *world, uint32_t connection, bool *open);

/* Disks, scripts, processes and clocks. Nothing of a paused node runs until then; a further pause makes it no shorter.
 * A drifting boot clock runs faster by so many parts in a million, or slower; a skewed wall clock is off by so much. */
void replica_world_hang(struct replica_world *world, uint32_t node, uint64_t ms);
/* Has the machine of a node do nothing for `ms`, but for the work that it has begun. */
void replica_world_hang_machine(struct replica_world *world, uint32_t node, uint64_t ms);
void replica_world_slow(struct replica_world *world, uint32_t node, uint32_t write_ms_max, uint32_t apply_ms_max);
/* Whenever the node applies an entry that is committed by now, as after a restart, that takes `entry_ms` longer. */
void replica_world_slow_replay(struct replica_world *world, uint32_t node, uint32_t entry_ms);
/* Each job of the node's log thread takes `ms` longer. */
void replica_world_throttle(struct replica_world *world, uint32_t node, uint32_t ms);
void replica_world_slow_snapshots(struct replica_world *world, uint32_t node, uint32_t snapshot_ms_max);
/* The snapshot thread of a node begins no new job for `ms`. */
void replica_world_hang_snapshots(struct replica_world *world, uint32_t node, uint64_t ms);
void replica_world_pause(struct replica_world *world, uint32_t node, uint64_t ms);
/* Ends a pause at once: the events that waited for its end come now, in their order. */
void replica_world_resume(struct replica_world *world, uint32_t node);
void replica_world_drift(struct replica_world *world, uint32_t node, int32_t ppm);
struct disk *replica_world_disk(struct replica_world *world, uint32_t node);
/* Notes that a spec or a fault has destroyed some data that the node's disk had reported as durable. */
void replica_world_damaged(struct replica_world *world, uint32_t node);
/* Nodes that start from now on scrub their logs, at so many bytes a second. */
void replica_world_scrub_logs(struct replica_world *world, uint64_t rate);
/* Counts the starts at which the node found its log sound. */
uint32_t replica_world_sound_starts(const struct replica_world *world, uint32_t node);
/* Notes that the disk of a node that is down has lost its last writes, and that the node may be unable to tell. */
void replica_world_erased(struct replica_world *world, uint32_t node);
/* Counts the other nodes that have stored the last entry of this one, and have erased nothing since their last start. */
uint32_t replica_world_count_holders(const struct replica_world *world, uint32_t node);
/* These two look at the bytes on the disks. `holders` has a bit for each node whose copies count. The first is true if a
 * committed entry is neither in an intact record nor in an intact snapshot. The second is true if that holds for an entry
 * of this node after entry `after`. */
bool replica_world_has_lost_entry(const struct replica_world *world, uint32_t holders);
bool replica_world_lacks_copy(const struct replica_world *world, uint32_t holders, uint32_t node, uint64_t after);
/* True if the node has found its log damaged, and nothing on its disk shows where that log ended; or if it
 * runs with an empty log in place of a lost one, or is no voter by its own log. */
bool replica_world_has_lost_end(const struct replica_world *world, uint32_t node);
/* True if the node has lost the list of members with its snapshot, so it cannot campaign, and its log is ahead of each of
 * `voters` that can. */
bool replica_world_has_lost_members(const struct replica_world *world, uint32_t voters, uint32_t node);
#define REPLICA_WORLD_NO_COPY "no other member has a copy" /* in the last line of a node that is alone with it */
/* Whether its disk has all that was ever committed. */
bool replica_world_is_whole(const struct replica_world *world, uint32_t node);
/* Returns the term on a node's disk, also if the node is down. Each term that was led has reached some disk. */
uint64_t replica_world_disk_term(const struct replica_world *world, uint32_t node);
/* Older copies of disks were put back, so committed entries may be gone: from now on the world reports no failure by
 * itself. */
void replica_world_history_lost(struct replica_world *world);
void replica_world_fail_disk(struct replica_world *world, uint32_t node, uint64_t steps);
/* As replica_world_fail_disk, from the moment at which the node begins to replace its log with a leader's snapshot, if that
 * is within `ms`. */
void replica_world_fail_install(struct replica_world *world, uint32_t node, uint64_t steps, uint64_t ms);
/* Returns how often that has struck. */
uint32_t replica_world_failed_installs(const struct replica_world *world, uint32_t node);
void replica_world_wipe(struct replica_world *world, uint32_t node);
void replica_world_copy_disk(struct replica_world *world, uint32_t from, uint32_t to);
/* Makes one file of a node's disk what it is on a disk of another world. */
void replica_world_take_file(struct replica_world *world, uint32_t node, const struct replica_world *other,
                             uint32_t from, const char *name);
void replica_world_skew(struct replica_world *world, uint32_t node, int64_t ms);

#endif
