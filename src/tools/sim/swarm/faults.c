/* tools/sim/swarm/faults.c - see tools/sim/swarm/faults.h. The faults here that destroy bytes which a disk had promised strike any
 * file, and so a minority of nodes at most. They spare the last frame of a log: a node cannot tell
 * that from a torn end. In seeds with `wear`, worn_logs.c damages the logs of all nodes instead. */
#include "tools/sim/swarm/faults.h"

#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "storage/snapshot/snapshot_file.h"
#include "tools/sim/disk/sim_disk.h"
#include "tools/sim/swarm/swarm_private.h"
#include "wire/pack.h"

static void faults_rebuild(struct fault_field *field, uint32_t node);

/* --- requests of operators and clients ------------------------------------------------------------------------ */

/* Requests of operators and clients that nodes must stand at any time, also at the worst.
 *
 * The answers are not awaited. Code that sees the log checks their effects (tools/sim/cluster/invariant_checker.h, the
 * workload). */

enum { PATIENCE_MS = 2000, QUERIES_AT_ONCE = 4, QUERY_EVERY = 4 };

static struct replica_world_status status_of(const struct fault_field *field, uint32_t node)
{
    struct replica_world_status status;
    replica_world_status(field->world, node, &status);
    return status;
}

/* One argument at most: a number; 0: none. */
static void ask(struct fault_field *field, uint32_t node, struct request *request, uint64_t argument)
{
    struct buffer args = {0};
    pack_array(&args, argument != 0 ? 1 : 0);
    if (argument != 0)
        pack_u64(&args, argument);
    request->args = buffer_slice(&args);
    (void)replica_world_ask(field->world, node, request);
    buffer_close(&args);
}

/* A snapshot; amount: the patience, in ms. */
static void operator_snapshot(struct fault_field *field, const struct strike *strike)
{
    (void)replica_world_snapshot(field->world, strike->node, 1 + strike->amount);
}

/* Another version of the simulator's own service. */
static void operator_deploy(struct fault_field *field, const struct strike *strike)
{
    if (status_of(field, strike->node).raft)
        field->workload->deploy(field->workload->context, field->world, strike->node, strike->amount);
}

void operator_hand_over(struct fault_field *field, const struct strike *strike)
{
    struct request request = {.name = slice_text("tidelock.transfer"), .timeout_ms = PATIENCE_MS, .forward = true};
    ask(field, strike->node, &request, strike->amount % (field->nodes + 1));
}

/* The node is to take the leader's state, though nothing may be wrong with its own. */
static void operator_rebuild(struct fault_field *field, const struct strike *strike)
{
    if (!status_of(field, strike->node).raft)
        return;
    faults_rebuild(field, strike->node);
    field->starved[strike->node] = true; /* it may stay parked */
}

void operator_restart(struct fault_field *field, const struct strike *strike)
{
    const uint64_t leader = status_of(field, strike->node).leader;
    for (uint32_t i = 0; i < field->nodes; i++) {
        const struct replica_world_status status = status_of(field, i);
        if (!status.up || status.stopping || !status.raft || status.leader != leader || leader == 0)
            return;
    }
    replica_world_stop(field->world, strike->node);
}

/* Past the entry that the node's status names; or, as it is not parked, past one close to what it has applied. */
static void operator_skip(struct fault_field *field, const struct strike *strike)
{
    const struct replica_world_status status = status_of(field, strike->node);
    const uint64_t near = status.applied + strike->amount % 3;
    struct request request = {.name = slice_text("tidelock.skip"), .timeout_ms = PATIENCE_MS, .forward = true};
    if (status.applied > 0)
        ask(field, strike->peer, &request, status.parked_at != 0 ? status.parked_at : near);
}

/* 1 + amount % 4 stale queries that take longer than a slice of the machine's thread. */
static void operator_query_long(struct fault_field *field, const struct strike *strike)
{
    struct request request = {
        .name = slice_text("books.long"), .timeout_ms = PATIENCE_MS, .read = READ_STALE, .query_only = true};
    for (uint32_t i = 0; i <= strike->amount % QUERIES_AT_ONCE; i++)
        ask(field, strike->node, &request, 0);
}

/* Sends `amount` commands and queries at once, none of which waits for another. */
static void operator_burst(struct fault_field *field, const struct strike *strike)
{
    struct buffer args = {0};
    pack_array(&args, 2);
    pack_u64(&args, 0);
    pack_name(&args, "k0");
    struct request command = {
        .name = slice_text("books.rest"), .args = buffer_slice(&args), .timeout_ms = PATIENCE_MS, .forward = true};
    struct request query = {.name = slice_text("books.version"),
                            .timeout_ms = PATIENCE_MS,
                            .forward = true,
                            .query_only = true,
                            .read = READ_LEASE};
    for (uint32_t i = 0; i < strike->amount; i++) {
        if (i % QUERY_EVERY == 0)
            ask(field, strike->node, &query, 0);
        else
            (void)replica_world_ask(field->world, strike->node, &command);
    }
    buffer_close(&args);
}

/* --- corrupt snapshot files ----------------------------------------------------------------------------------- */

/* Disks spoil snapshot files, on any node, and all nodes must heal without an operator.
 *
 * One node always keeps whole files with all that the spoiled ones held. Heads are spoiled on a minority alone, for a node
 * without one may be unable to campaign. A seed has these faults or those that destroy logs, whichever strikes first: a
 * node that stays down keeps the others from agreeing on a snapshot. */

enum spoiling { BYTE, STRETCH, HEAD, END, SPOILINGS };
enum {
    STRETCH_BYTES = 512,
    HEAD_BYTES = 64,
    SPARED_BYTES = 1024,
    SCRUB_MS = 3000,
    SCRUB_RATE = 20000,
    SNAPSHOT_MS = 2000,
    PAST_BYTES = 2 * 1024 * 1024
};

/* In every thirteenth seed, and whenever the fault is asked for by name. Not where members come and go: count_copies takes
 * every node for a voter. Not where logs wear: worn_logs.c damages the snapshots there, also with churn. */
bool swarm_spoils(const struct swarm *swarm)
{
    const struct swarm_options *options = &swarm->options;
    if (options->workload.deploy == NULL || options->churn != 0 || options->wear != 0)
        return false;
    return options->faults == UINT64_MAX ? options->seed % 13 == 11 && options->seed % 16 != 3
                                         : (options->faults >> fault_named("snapshot-rot") & 1) != 0;
}

bool swarm_wears_snapshots(const struct swarm *swarm)
{
    return swarm->options.wear != 0 && swarm->founders >= 2 && swarm->options.seed % 3 != 0;
}

void swarm_spoils_begin(struct swarm *swarm, struct replica_world_options *how)
{
    struct replica_snapshots *snapshots = &how->snapshots;
    if (!swarm_spoils(swarm) && !swarm_wears_snapshots(swarm))
        return;
    snapshots->scrub_rate = SCRUB_RATE;
    snapshots->scrub_ms = SCRUB_MS;
    if (snapshots->entries == 0 && snapshots->bytes == 0 && snapshots->every_ms == 0)
        snapshots->every_ms = SNAPSHOT_MS;
    if (swarm_wears_snapshots(swarm) && swarm->options.seed % 8 >= 4) { /* a start may remake a snapshot */
        snapshots->tends_past = true;
        snapshots->past_bytes = PAST_BYTES;
    }
}

bool snapshot_fault_healed(struct fault_field *field, uint32_t node)
{
    struct replica_world_status status;
    char name[DISK_NAME_MAX];
    struct buffer why = {0};
    replica_world_status(field->world, node, &status);
    if (!status.raft || status.parked)
        return false;
    snapshot_name(name, status.snapshot);
    const bool whole = status.snapshot == 0 ||
                       snapshot_check(replica_world_disk(field->world, node), name, NULL, &why) == STATUS_OK;
    buffer_close(&why);
    return whole;
}

/* Counts the other nodes that keep a copy of what all spoiled files held, `index` included. 0 also once a log was
 * destroyed. */
static uint32_t count_copies(struct fault_field *field, uint32_t node, raft_index index)
{
    struct replica_world_status status;
    uint32_t copies = 0;
    for (uint32_t i = 0; i < field->nodes; i++)
        index = field->spoiled[i] > index ? field->spoiled[i] : index;
    for (uint32_t i = 0; i < field->nodes; i++) {
        const bool healed = i != node && snapshot_fault_healed(field, i);
        if (field->destroyed[i])
            return 0;
        replica_world_status(field->world, i, &status);
        copies += healed && status.applied >= index && status.writes_ms == 0;
    }
    return copies;
}

/* `spared`: so many bytes at the file's beginning stay as they are. */
static void spoil(struct fault_field *field, struct disk *disk, struct disk_file *file, enum spoiling how,
                  uint64_t spared)
{
    uint8_t bytes[STRETCH_BYTES];
    uint64_t size = 0;
    size_t got = 0;
    if (disk->size(disk, file, &size) != STATUS_OK || size <= spared)
        return;
    size -= spared;
    const uint64_t at = spared + prng_below(&field->prng, how == HEAD && size > HEAD_BYTES ? HEAD_BYTES : size);
    enum status status = how == END ? disk->resize(disk, file, at)
                                    : disk->read_at(disk, file, at, bytes, how == STRETCH ? sizeof bytes : 1, &got);
    for (size_t i = 0; i < got; i++)
        bytes[i] = (uint8_t)(how == STRETCH ? 0 : bytes[i] ^ 1u << prng_below(&field->prng, 8));
    if (status == STATUS_OK && got > 0)
        status = disk->write_at(disk, file, at, bytes, got);
    if (status == STATUS_OK)
        (void)disk->sync(disk, file);
}

void snapshot_fault_strike(struct fault_field *field, const struct strike *strike)
{
    struct replica_world_status status;
    struct disk *disk = replica_world_disk(field->world, strike->node);
    struct disk_file *file = NULL;
    char name[DISK_NAME_MAX];
    replica_world_status(field->world, strike->node, &status);
    snapshot_name(name, status.snapshot);
    const uint32_t copies = status.snapshot != 0 ? count_copies(field, strike->node, status.snapshot) : 0;
    if (copies == 0 || disk->open(disk, name, 0, &file) != STATUS_OK)
        return;
    field->spoiled[strike->node] = status.snapshot;
    /* The head has the member list. If the node with the longest log loses that, only an operator can help. */
    const bool may_be_ahead = status.role == RAFT_LEADER || status.last > replica_world_committed(field->world);
    spoil(field, disk, file, (enum spoiling)(strike->amount % SPOILINGS),
          copies * 2 > field->nodes && !may_be_ahead ? 0 : SPARED_BYTES);
    disk->close(disk, file);
    if (strike->amount / SPOILINGS != 0)
        replica_world_crash(field->world, strike->node);
}

/* --- the other faults, and the table of all ------------------------------------------------------------------- */

typedef struct fault_field field_t;

/* --- processes ----------------------------------------------------------------------------------------------------------- */

static void strike_crash(field_t *field, const struct strike *strike)
{
    replica_world_crash(field->world, strike->node);
}

/* The machine dies within one of the next operations of its disk. */
static void strike_crash_in_write(field_t *field, const struct strike *strike)
{
    if (status_of(field, strike->node).up)
        replica_world_fail_disk(field->world, strike->node, strike->amount);
}

static void strike_stop(field_t *field, const struct strike *strike)
{
    if (status_of(field, strike->node).up)
        replica_world_stop(field->world, strike->node);
}

/* Starts the node again if it is down; the watchman of swarm.c does so, too. */
static void mend_down(field_t *field, const struct strike *strike)
{
    if (!status_of(field, strike->node).up && !field->joining[strike->node])
        (void)replica_world_start(field->world, strike->node);
}

static void strike_pause(field_t *field, const struct strike *strike)
{
    replica_world_pause(field->world, strike->node, strike->lasts);
}

static void strike_slow_script(field_t *field, const struct strike *strike)
{
    replica_world_slow(field->world, strike->node, field->write_ms_max, strike->amount);
}

static void strike_stuck_script(field_t *field, const struct strike *strike)
{
    replica_world_hang_machine(field->world, strike->node, strike->lasts);
}

static void mend_slow(field_t *field, const struct strike *strike)
{
    replica_world_slow(field->world, strike->node, field->write_ms_max, field->apply_ms_max);
}

/* --- partitions ------------------------------------------------------------------------------------------------------------ */

enum partition { HALVES, ISOLATED, DEAF, DUMB, RING, BRIDGE, ONE_WAY, PARTITIONS };

/* Whether this partition cuts from -> to. amount: its kind, then a bit a node that says in which half it is. */
static bool cuts(const field_t *field, const struct strike *strike, uint32_t from, uint32_t to)
{
    uint32_t half = strike->amount / PARTITIONS;
    bool split = ((half >> from ^ half >> to) & 1) != 0;
    uint32_t apart = (from + field->nodes - to) % field->nodes;
    switch ((enum partition)(strike->amount % PARTITIONS)) {
    case HALVES:
        return split;
    case ISOLATED:
        return from == strike->node || to == strike->node;
    case DEAF:
        return to == strike->node;
    case DUMB:
        return from == strike->node;
    case RING:
        return apart != 1 && apart != field->nodes - 1;
    case BRIDGE: /* one node sees both halves */
        return split && from != strike->node && to != strike->node;
    case ONE_WAY:
        return from == strike->node && to == strike->peer;
    default:
        UNREACHABLE();
    }
}

static void set_partition(field_t *field, const struct strike *strike, bool on)
{
    for (uint32_t from = 0; from < field->nodes; from++) {
        for (uint32_t to = 0; to < field->nodes; to++) {
            if (from == to || !cuts(field, strike, from, to))
                continue;
            field->cuts[from][to] += on ? 1 : -1u;
            replica_world_cut(field->world, from, to, field->cuts[from][to] > 0);
        }
    }
}

static void strike_partition(field_t *field, const struct strike *strike)
{
    replica_world_reject(field->world, strike->lasts % 2 == 1);
    set_partition(field, strike, true);
}

static void mend_partition(field_t *field, const struct strike *strike)
{
    set_partition(field, strike, false);
}

/* --- links ------------------------------------------------------------------------------------------------------------------- */

static void strike_break(field_t *field, const struct strike *strike)
{
    replica_world_break(field->world, strike->node, strike->peer);
}

static void strike_half_open(field_t *field, const struct strike *strike)
{
    replica_world_half_open(field->world, strike->node, strike->peer);
}

/* An even amount silences the open connections. An odd one breaks them, and silences an early step of the next. */
static void strike_silence(field_t *field, const struct strike *strike)
{
    const uint32_t step = strike->amount % 2 == 0 ? 0 : 1 + strike->amount / 2;
    replica_world_silence(field->world, strike->node, strike->peer, step);
    if (step > 0)
        replica_world_break(field->world, strike->node, strike->peer);
}

static void strike_stall(field_t *field, const struct strike *strike)
{
    replica_world_stall(field->world, strike->node, strike->peer, true);
}

static void mend_stall(field_t *field, const struct strike *strike)
{
    replica_world_stall(field->world, strike->node, strike->peer, false);
}

static void strike_delay(field_t *field, const struct strike *strike)
{
    replica_world_delay(field->world, field->delay_ms_max + strike->amount);
}

static void mend_delay(field_t *field, const struct strike *strike)
{
    (void)strike;
    replica_world_delay(field->world, field->delay_ms_max);
}

/* amount: thousandths of the core's frames. */
static void strike_loss(field_t *field, const struct strike *strike)
{
    replica_world_lose(field->world, (struct replica_world_loss){.lost = strike->amount * 1000});
}

static void strike_double(field_t *field, const struct strike *strike)
{
    replica_world_lose(field->world, (struct replica_world_loss){.doubled = strike->amount * 1000});
}

static void strike_reorder(field_t *field, const struct strike *strike)
{
    replica_world_lose(field->world, (struct replica_world_loss){.overtaken = strike->amount * 1000});
}

static void mend_loss(field_t *field, const struct strike *strike)
{
    (void)strike;
    replica_world_lose(field->world, (struct replica_world_loss){0});
}

/* --- disks --------------------------------------------------------------------------------------------------------------------- */

static void strike_hang(field_t *field, const struct strike *strike)
{
    replica_world_hang(field->world, strike->node, strike->lasts);
}

static void strike_slow_disk(field_t *field, const struct strike *strike)
{
    replica_world_slow(field->world, strike->node, strike->amount, field->apply_ms_max);
}

/* One operation that changes the disk fails: a write or a sync, as it comes. */
static void strike_disk_error(field_t *field, const struct strike *strike)
{
    struct disk *disk = replica_world_disk(field->world, strike->node);
    sim_disk_fail_at(disk, sim_disk_operations(disk) + 1 + strike->amount, STATUS_IO);
}

static void strike_read_error(field_t *field, const struct strike *strike)
{
    sim_disk_fail_read(replica_world_disk(field->world, strike->node), 1 + strike->amount);
}

static void strike_full(field_t *field, const struct strike *strike)
{
    sim_disk_full(replica_world_disk(field->world, strike->node), true);
}

static void mend_full(field_t *field, const struct strike *strike)
{
    sim_disk_full(replica_world_disk(field->world, strike->node), false);
}

/* True if this node's disk may lose what it promised: a minority of them, and none before the cluster has formed. */
static bool may_destroy(field_t *field, uint32_t node)
{
    uint32_t count = field->destroyed[node] ? 0 : 1;
    for (uint32_t i = 0; i < field->nodes; i++)
        count += field->spoiled[i] != 0 ? field->nodes : field->destroyed[i];
    return count * 2 < field->nodes && replica_world_committed(field->world) > 0 && status_of(field, node).raft;
}

static void strike_flip(field_t *field, const struct strike *strike)
{
    if (may_destroy(field, strike->node) &&
        sim_disk_flip(replica_world_disk(field->world, strike->node), prng_next(&field->prng)))
        field->destroyed[strike->node] = true;
}

static void strike_lost_write(field_t *field, const struct strike *strike)
{
    if (!may_destroy(field, strike->node))
        return;
    sim_disk_lose_write(replica_world_disk(field->world, strike->node), 0);
    field->destroyed[strike->node] = true;
}

static void strike_misdirected_write(field_t *field, const struct strike *strike)
{
    if (!may_destroy(field, strike->node))
        return;
    sim_disk_misdirect_write(replica_world_disk(field->world, strike->node), 0);
    field->destroyed[strike->node] = true;
}

/* --- clocks -------------------------------------------------------------------------------------------------------------------- */

/* amount: ms, half of them back. */
static void strike_wall_clock(field_t *field, const struct strike *strike)
{
    replica_world_skew(field->world, strike->node,
                       (int64_t)(strike->amount / 2) * (strike->amount % 2 == 0 ? 1 : -1));
}

/* amount: parts in a million, half of them slow. */
static void strike_drift(field_t *field, const struct strike *strike)
{
    replica_world_drift(field->world, strike->node,
                        (int32_t)(strike->amount / 2) * (strike->amount % 2 == 0 ? 1 : -1));
}

static void mend_drift(field_t *field, const struct strike *strike)
{
    replica_world_drift(field->world, strike->node, 0);
}

/* --- snapshots ------------------------------------------------------------------------------------------------------------------- */

/* All that are on their way now, or one. */
static void strike_transfer(field_t *field, const struct strike *strike)
{
    for (uint32_t to = 0; to < field->nodes; to++)
        if (strike->amount % 2 == 0 || to == strike->peer)
            (void)replica_world_break_bulk(field->world, strike->node, to);
}

static void strike_slow_snapshots(field_t *field, const struct strike *strike)
{
    replica_world_slow_snapshots(field->world, strike->node, strike->amount);
}

static void mend_slow_snapshots(field_t *field, const struct strike *strike)
{
    replica_world_slow_snapshots(field->world, strike->node, field->snapshot_ms_max);
}

/* --- tight memory --- */

bool swarm_has_tight_memory(const struct swarm *swarm)
{
    enum { EVERY_SEEDS = 19 };
    const struct swarm_options *options = &swarm->options;
    if (options->workload.deploy == NULL)
        return false;
    if (options->faults != UINT64_MAX)
        return (options->faults >> fault_named("tight-memory") & 1) != 0;
    const bool only_restarts = options->seed % 16 == 3;
    return options->seed % EVERY_SEEDS == EVERY_SEEDS - 1 && !only_restarts;
}

/* --- parked nodes ---------------------------------------------------------------------------------------------------------------- */

enum { REBUILD_MS = 20000 };

static void strike_starve(field_t *field, const struct strike *strike)
{
    if (status_of(field, strike->node).raft && replica_world_starve(field->world, strike->node))
        field->starved[strike->node] = true;
}

void faults_feed(struct fault_field *field, uint32_t node)
{
    const struct replica_world_status status = status_of(field, node);
    if (!field->starved[node])
        return;
    field->starved[node] = false;
    if (!status.up || (!status.parked && status.parked_at == 0))
        return; /* it was rebuilt, or has died since */
    replica_world_crash(field->world, node);
    (void)replica_world_start(field->world, node);
}

/* An operator has a node take the leader's state. */
static void faults_rebuild(struct fault_field *field, uint32_t node)
{
    field->rebuilds[node] = replica_world_rebuild(field->world, node, REBUILD_MS) + 1;
}

bool faults_rebuilds(const struct fault_field *field, uint32_t node)
{
    if (field->rebuilds[node] == 0)
        return false;
    const struct replica_world_reply reply = replica_world_reply(field->world, field->rebuilds[node] - 1);
    return reply.replies == 0 && !reply.node_died;
}

/* An operator sees that it is parked, and has it take the leader's state, or starts it again. */
static void mend_starved(field_t *field, const struct strike *strike)
{
    if (strike->amount % 2 != 0)
        faults_feed(field, strike->node);
    else if (field->starved[strike->node] && status_of(field, strike->node).parked)
        faults_rebuild(field, strike->node);
}

/* --- the table ------------------------------------------------------------------------------------------------------------------- */

static const struct fault table[] = {
    {"crash", "a process is killed, and starts again", 3000, 3000, 0, strike_crash, mend_down, FAULT_ANY},
    {"crash-in-write", "a machine loses power during a disk operation: torn and lost writes", 3000, 3000, 12,
     strike_crash_in_write, mend_down, FAULT_ANY},
    {"stop", "a node gets SIGTERM, and starts again", 5000, 2000, 0, strike_stop, mend_down, FAULT_ANY},
    {"pause", "a process is paused", 3000, 3000, 0, strike_pause, NULL, FAULT_ANY},
    {"slow-script", "a node applies entries slowly", 3000, 3000, 80, strike_slow_script, mend_slow, FAULT_ANY},
    {"partition",
     "the network splits: halves, one node alone, one that only sends or only receives, ring, bridge, one way",
     1500, 3000, PARTITIONS * 128 - 1, strike_partition, mend_partition, FAULT_ANY},
    {"flap", "a partition comes and goes quickly", 150, 120, PARTITIONS * 128 - 1, strike_partition, mend_partition,
     FAULT_ANY},
    {"break", "a connection breaks, and the data in transit is lost", 500, 0, 0, strike_break, NULL, FAULT_ANY},
    {"stall", "a connection stalls: it stays open, and nothing arrives", 1000, 1500, 0, strike_stall, mend_stall,
     FAULT_ANY},
    {"delay", "data arrives late", 3000, 3000, 150, strike_delay, mend_delay, FAULT_ANY},
    {"loss", "messages between nodes are lost", 2000, 2000, 400, strike_loss, mend_loss, FAULT_ANY},
    {"duplicate", "messages between nodes arrive twice", 2000, 2000, 400, strike_double, mend_loss, FAULT_ANY},
    {"reorder", "messages between nodes arrive in another order", 2000, 2000, 400, strike_reorder, mend_loss,
     FAULT_ANY},
    {"hang", "a disk hangs", 3000, 3000, 0, strike_hang, NULL, FAULT_ANY},
    {"slow-disk", "a disk is slow", 3000, 3000, 150, strike_slow_disk, mend_slow, FAULT_ANY},
    {"disk-error", "a write or a sync fails", 4000, 0, 12, strike_disk_error, NULL, FAULT_ANY},
    {"read-error", "a read fails", 4000, 0, 3, strike_read_error, NULL, FAULT_ANY},
    {"full", "a disk has no space left", 5000, 2500, 0, strike_full, mend_full, FAULT_ANY},
    {"flip", "a bit on a disk flips", 5000, 0, 0, strike_flip, NULL, FAULT_DESTROYS},
    {"lost-write", "a disk reports a write that it did not make", 5000, 0, 0, strike_lost_write, NULL,
     FAULT_DESTROYS},
    {"misdirected-write", "a disk writes to the wrong place", 5000, 0, 0, strike_misdirected_write, NULL,
     FAULT_DESTROYS},
    {"wall-clock", "a wall clock jumps", 2000, 0, 20000000, strike_wall_clock, NULL, FAULT_ANY},
    {"transfer", "the connections for snapshots break", 300, 0, 1, strike_transfer, NULL, FAULT_ANY},
    {"slow-snapshot", "snapshots are taken, sent and read slowly", 3000, 4000, 2000, strike_slow_snapshots,
     mend_slow_snapshots, FAULT_ANY},
    {"snapshot", "an operator asks for a snapshot", 1000, 0, 5000, operator_snapshot, NULL, FAULT_ANY},
    {"drift", "a boot clock runs fast or slow", 4000, 6000, 200000, strike_drift, mend_drift, FAULT_ANY},
    {"starve", "a service runs out of memory on one node, which parks, and is rebuilt or started again", 4000, 1500,
     1, strike_starve, mend_starved, FAULT_OWN},
    {"deploy", "an operator deploys a version of the simulator's own service", 1500, 0, 10 * 64 - 1,
     operator_deploy, NULL, FAULT_OWN},
    {"stuck-script", "a node stops applying entries for a while", 4000, 6000, 0, strike_stuck_script, NULL,
     FAULT_ANY},
    {"handover", "an operator transfers leadership", 1500, 0, 840, operator_hand_over, NULL, FAULT_ANY},
    {"burst", "hundreds of requests arrive at once", 6000, 0, 400, operator_burst, NULL, FAULT_OWN},
    {"rebuild", "an operator rebuilds a node from the leader's state", 4000, 0, 0, operator_rebuild, NULL,
     FAULT_OWN},
    {"skip", "an operator skips an entry", 1500, 0, 2, operator_skip, NULL, FAULT_OWN},
    {"long-query", "stale queries run for a long time", 200, 0, 3, operator_query_long, NULL, FAULT_OWN},
    {"restart", "a node gets SIGTERM while all others are up, and starts again", 1500, 1000, 0, operator_restart,
     mend_down, FAULT_ENDS},
    {"half-open", "one end of a connection is gone, and the other end learns it late", 1500, 1000, 0,
     strike_half_open, strike_break, FAULT_ENDS},
    {"snapshot-rot", "a snapshot file is damaged, on any node", 1000, 1000, SNAPSHOT_FAULT_AMOUNTS - 1,
     snapshot_fault_strike, mend_down, FAULT_OWN},
    {"silence", "a connection goes silent for good, as behind a proxy; a new one works", 4000, 0, 11,
     strike_silence, NULL, FAULT_ANY},
    {"tight-memory", "views have almost no room for old rows, and a snapshot keeps one for seconds", 3000,
     TIGHT_MEMORY_MS_MAX, 4, tight_memory_strike, NULL, FAULT_OWN},
};

size_t faults_count(void)
{
    return sizeof table / sizeof *table;
}

const struct fault *fault_at(size_t place)
{
    CHECK(place < faults_count());
    return &table[place];
}

bool fault_is_own(size_t place)
{
    return fault_at(place)->sort == FAULT_OWN || fault_ends(place);
}

bool fault_ends(size_t place)
{
    return fault_at(place)->sort == FAULT_ENDS;
}

bool fault_destroys(size_t place)
{
    return fault_at(place)->sort == FAULT_DESTROYS;
}

size_t fault_named(const char *name)
{
    size_t place = 0;
    while (place < faults_count() && strcmp(table[place].name, name) != 0)
        place++;
    return place;
}
