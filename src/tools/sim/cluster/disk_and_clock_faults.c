/* tools/sim/cluster/disk_and_clock_faults.c - what a spec sees of a world of replicas, and does to its disks and clocks. See
 * tools/sim/cluster/world.h. */
#include <stdlib.h>

#include <stdio.h>

#include "base/check.h"
#include "base/memory.h"
#include "tools/sim/disk/sim_disk.h"
#include "tools/sim/cluster/world_private.h"

uint64_t replica_world_now(const struct replica_world *world)
{
    return world->now;
}

uint64_t replica_world_hash(const struct replica_world *world)
{
    return world->hash;
}

uint64_t replica_world_events(const struct replica_world *world)
{
    return world->events;
}

uint64_t replica_world_taken(const struct replica_world *world)
{
    return world->taken;
}

uint64_t replica_world_installed(const struct replica_world *world)
{
    return world->installed;
}

bool replica_world_has_sealed(const struct replica_world *world, const struct replica_world_status *state)
{
    const struct hash128 digest = {.hi = state->digest_hi, .lo = state->digest_lo};
    for (uint32_t i = 0; i < world->options.nodes; i++) {
        if (world->nodes[i].storage == NULL)
            continue;
        const struct log_seal seal = storage_last_seal(world->nodes[i].storage);
        if (seal.index >= state->applied || log_seal_matches(&seal, digest))
            return true;
    }
    return false;
}

uint64_t replica_world_committed(const struct replica_world *world)
{
    raft_term term = 0;
    return checker_committed(world->checker, &term);
}

struct slice replica_world_log(const struct replica_world *world)
{
    CHECK(world->options.keep_log);
    return buffer_slice(&world->log);
}

bool replica_world_peek(struct replica_world *world, uint32_t node, struct slice name, struct slice args,
                        struct buffer *out)
{
    struct machine_results results = {0};
    CHECK(world->nodes[node].replica != NULL);
    machine_ask_for(world->nodes[node].machine, (struct slice){0}); /* the last ticket may be freed */
    machine_query(world->nodes[node].machine, name, args, 0, &results);
    bool ok = results.list[0].ok;
    buffer_append(out, results.bytes.data + results.list[0].offset, results.list[0].size);
    buffer_close(&results.bytes);
    mem_free(results.list);
    return ok;
}

bool replica_world_rot(struct replica_world *world, uint32_t node, uint64_t rank, struct buffer *what)
{
    CHECK(world->nodes[node].replica != NULL);
    checker_distrusts(world->checker, node);
    return machine_rot(world->nodes[node].machine, rank, what);
}

void replica_world_distrust(struct replica_world *world, uint32_t node)
{
    checker_distrusts(world->checker, node);
}

bool replica_world_starve(struct replica_world *world, uint32_t number)
{
    struct world_node *node = &world->nodes[number];
    struct machine_status status;
    if (node->replica == NULL || node->machine == NULL)
        return false;
    machine_get_status(node->machine, &status);
    if (status.parked_at != 0 || status.applied == 0)
        return false;
    machine_park(node->machine, "out of memory (simulated)");
    checker_starved(world->checker, number);
    return true;
}

void replica_world_runtime(struct replica_world *world, uint32_t number, uint64_t version)
{
    world->nodes[number].runtime = version;
}

void replica_world_priority(struct replica_world *world, uint32_t number, uint8_t priority)
{
    world->nodes[number].self.priority_given = true;
    world->nodes[number].self.priority = priority;
}

struct replica_self *replica_world_self(struct replica_world *world, uint32_t node)
{
    return &world->nodes[node].self;
}

const struct replica_world_hooks *replica_world_hooks(const struct replica_world *world)
{
    return &world->hooks;
}

void replica_world_memory(struct replica_world *world, uint32_t node, size_t lua_bytes_max)
{
    world->nodes[node].lua_bytes_max = lua_bytes_max;
}

const char *replica_world_fatal(const struct replica_world *world, uint32_t node)
{
    return world->nodes[node].fatal;
}

const char *replica_world_ended(struct replica_world *world, uint32_t node)
{
    struct world_node *one = &world->nodes[node];
    const bool ended = one->ended;
    one->ended = false;
    if (!ended)
        return NULL;
    return one->fatal[0] != 0 ? one->fatal : one->fatal_before; /* it may have been started again since */
}

struct replica_world_reply replica_world_reply(const struct replica_world *world, uint32_t request)
{
    CHECK(request < world->requests_count);
    struct replica_world_reply reply = world->requests[request].reply;
    reply.value = buffer_slice(&world->requests[request].value);
    return reply;
}

bool replica_world_settled(const struct replica_world *world, uint32_t request)
{
    CHECK(request < world->requests_count);
    const struct replica_world_reply *reply = &world->requests[request].reply;
    return reply->replies > 0 || reply->node_died;
}

void replica_world_status(const struct replica_world *world, uint32_t number, struct replica_world_status *status)
{
    const struct world_node *node = &world->nodes[number];
    *status = (struct replica_world_status){.fatal_code = node->fatal_code};
    if (node->replica == NULL)
        return;
    status->up = true;
    status->paused = node->paused_until > world->now;
    status->stopping = node->stopping;
    status->writes_ms = node->log_count > 0 && node->log_until > world->now ? node->log_until - world->now : 0;
    struct machine_status machine;
    machine_get_status(node->machine, &machine);
    status->applied = machine.applied;
    status->migrating = machine.migrating;
    status->digest_hi = machine.digest.hi;
    status->digest_lo = machine.digest.lo;
    status->stamp_ms = machine.now_ms;
    status->timers = machine.timers;
    status->runtime = machine.runtime;
    status->parked_at = machine.parked_at;
    raft_index parked_at = 0;
    const char *why = replica_parked(node->replica, &parked_at);
    status->parked = why != NULL;
    if (why != NULL)
        snprintf(status->parked_why, sizeof status->parked_why, "%s", why);
    status->scrubbed = replica_scrubbed(node->replica);
    const struct identity *identity = replica_identity(node->replica);
    status->cluster_id = identity->cluster_id;
    status->incarnation = identity->incarnation;
    status->formation = identity->formation;
    status->mending = replica_repair_state(node->replica) != NULL;
    status->owes = identity->owed.term != 0;
    status->mended = identity->mended;
    struct replica_snapshot_status snapshots;
    replica_get_snapshots(node->replica, &snapshots);
    status->base = snapshots.base;
    status->snapshot = snapshots.index;
    status->agreed = snapshots.agreed;
    status->taken = snapshots.taken;
    status->failed = snapshots.failed;
    status->sent = snapshots.sent;
    status->received = snapshots.received;
    status->fetched = snapshots.fetched;
    status->differs = snapshots.differs;
    status->installing = snapshots.installing;
    if (replica_raft(node->replica) == NULL)
        return;
    struct raft_status raft;
    raft_get_status(replica_raft(node->replica), &raft);
    status->raft = true;
    status->role = (uint32_t)raft.role;
    status->term = raft.current_term;
    status->leader = raft.leader;
    status->commit = raft.commit_index;
    status->last = raft.last_log_index;
}

struct replica_world_look replica_world_look(const struct replica_world *world, uint32_t number)
{
    const struct world_node *node = &world->nodes[number];
    struct raft_status raft = {0};
    if (node->replica == NULL)
        return (struct replica_world_look){0};
    const bool formed = replica_raft(node->replica) != NULL;
    if (formed)
        raft_get_status(replica_raft(node->replica), &raft);
    return (struct replica_world_look){.up = true,
                                       .paused = node->paused_until > world->now,
                                       .raft = formed,
                                       .role = (uint32_t)raft.role,
                                       .term = raft.current_term,
                                       .log_until = node->log_until};
}

void replica_world_pack_status(const struct replica_world *world, uint32_t number, struct buffer *out)
{
    CHECK(world->nodes[number].replica != NULL);
    replica_pack_status(world->nodes[number].replica, out);
}

uint32_t replica_world_leader(const struct replica_world *world)
{
    uint32_t leader = REPLICA_WORLD_NOBODY;
    uint64_t term = 0;
    for (uint32_t i = 0; i < world->options.nodes; i++) {
        struct replica_world_status status;
        replica_world_status(world, i, &status);
        if (status.raft && status.role == RAFT_LEADER && status.term > term) {
            leader = i;
            term = status.term;
        }
    }
    return leader;
}

void replica_world_hang(struct replica_world *world, uint32_t node, uint64_t ms)
{
    world->nodes[node].hang_until = world->now + ms;
}

void replica_world_hang_machine(struct replica_world *world, uint32_t node, uint64_t ms)
{
    const uint64_t until = world->now + ms;
    if (until > world->nodes[node].machine_until)
        world->nodes[node].machine_until = until;
}

void replica_world_slow(struct replica_world *world, uint32_t node, uint32_t write_ms_max, uint32_t apply_ms_max)
{
    world->nodes[node].write_ms_max = write_ms_max;
    world->nodes[node].apply_ms_max = apply_ms_max;
}

void replica_world_slow_replay(struct replica_world *world, uint32_t node, uint32_t entry_ms)
{
    world->nodes[node].replay_entry_ms = entry_ms;
    world->nodes[node].replay_until = replica_world_committed(world);
}

void replica_world_throttle(struct replica_world *world, uint32_t node, uint32_t ms)
{
    world->nodes[node].throttle_ms = ms;
}

void replica_world_slow_snapshots(struct replica_world *world, uint32_t node, uint32_t snapshot_ms_max)
{
    world->nodes[node].snapshot_ms_max = snapshot_ms_max;
}

void replica_world_hang_snapshots(struct replica_world *world, uint32_t node, uint64_t ms)
{
    struct world_thread *thread = &world->nodes[node].snapshots;
    if (world->now + ms > thread->busy)
        thread->busy = world->now + ms;
}

struct sum {
    struct disk *disk;
    uint64_t bytes;
};

static void add_file(void *context, const char *name)
{
    struct sum *sum = context;
    struct disk_file *file = NULL;
    uint64_t bytes = 0;
    if (sum->disk->open(sum->disk, name, 0, &file) != STATUS_OK)
        return;
    if (sum->disk->size(sum->disk, file, &bytes) == STATUS_OK)
        sum->bytes += bytes;
    sum->disk->close(sum->disk, file);
}

uint64_t replica_world_disk_bytes(struct replica_world *world, uint32_t node)
{
    struct sum sum = {.disk = world->nodes[node].disk};
    (void)sum.disk->list(sum.disk, add_file, &sum);
    return sum.bytes;
}

void replica_world_pause(struct replica_world *world, uint32_t node, uint64_t ms)
{
    uint64_t until = world->now + ms;
    if (until > world->nodes[node].paused_until)
        world->nodes[node].paused_until = until;
}

static int by_time(const void *left, const void *right)
{
    const struct world_event *a = left;
    const struct world_event *b = right;
    if (a->at != b->at)
        return a->at < b->at ? -1 : 1;
    return (a->order > b->order) - (a->order < b->order);
}

void replica_world_resume(struct replica_world *world, uint32_t number)
{
    struct world_node *node = &world->nodes[number];
    uint64_t until = node->paused_until;
    if (until <= world->now)
        return;
    node->paused_until = world->now;
    for (size_t i = 0; i < world->count; i++) {
        struct world_event *event = &world->heap[i];
        bool wires = event->kind >= WORLD_ACCEPT;
        if (event->at != until || (wires ? event->wire->ends[event->side].node : event->node) != number)
            continue;
        event->at = world->now;
        if (event->kind == WORLD_WAKE && event->life == node->life && node->wake_at == until)
            node->wake_at = world->now;
    }
    qsort(world->heap, world->count, sizeof *world->heap, by_time); /* a sorted array is a heap */
}

void replica_world_drift(struct replica_world *world, uint32_t number, int32_t ppm)
{
    struct world_node *node = &world->nodes[number];
    node->boot_base = world_time(node).boot_ms;
    node->boot_since = world->now;
    node->drift_ppm = ppm;
}

struct disk *replica_world_disk(struct replica_world *world, uint32_t node)
{
    return world->nodes[node].disk;
}

void replica_world_damaged(struct replica_world *world, uint32_t node)
{
    checker_damaged(world->checker, node);
}

void replica_world_lose(struct replica_world *world, struct replica_world_loss loss)
{
    world->loss = loss;
}

void replica_world_babble(struct replica_world *world, uint32_t node, uint32_t parts)
{
    world->nodes[node].babble = parts;
}

void replica_world_delay(struct replica_world *world, uint32_t delay_ms_max)
{
    world->options.delay_ms_max = delay_ms_max;
}

void replica_world_fail_disk(struct replica_world *world, uint32_t node, uint64_t steps)
{
    struct disk *disk = world->nodes[node].disk;
    sim_disk_crash_at(disk, sim_disk_operations(disk) + steps + 1);
}

void replica_world_fail_install(struct replica_world *world, uint32_t node, uint64_t steps, uint64_t ms)
{
    world->nodes[node].install_steps = steps;
    world->nodes[node].install_until = world->now + ms;
}

uint32_t replica_world_failed_installs(const struct replica_world *world, uint32_t node)
{
    return world->nodes[node].failed_installs;
}

void replica_world_wipe(struct replica_world *world, uint32_t node)
{
    CHECK(world->nodes[node].replica == NULL);
    sim_disk_wipe(world->nodes[node].disk);
    checker_damaged(world->checker, node);
}

bool replica_world_is_whole(const struct replica_world *world, uint32_t node)
{
    return checker_is_whole(world->checker, node);
}

uint64_t replica_world_disk_term(const struct replica_world *world, uint32_t node)
{
    return checker_disk_term(world->checker, node);
}

void replica_world_history_lost(struct replica_world *world)
{
    checker_dismiss(world->checker);
}

void replica_world_copy_disk(struct replica_world *world, uint32_t from, uint32_t to)
{
    CHECK(world->nodes[to].replica == NULL);
    sim_disk_copy(world->nodes[to].disk, world->nodes[from].disk);
    checker_damaged(world->checker, to);
}

void replica_world_take_file(struct replica_world *world, uint32_t node, const struct replica_world *other,
                             uint32_t from, const char *name)
{
    CHECK(world->nodes[node].replica == NULL);
    sim_disk_copy_file(world->nodes[node].disk, other->nodes[from].disk, name);
    checker_damaged(world->checker, node);
}

void replica_world_skew(struct replica_world *world, uint32_t node, int64_t ms)
{
    world->nodes[node].skew = ms;
}

void replica_world_rules(struct replica_world *world, uint32_t number, uint64_t newest)
{
    world->nodes[number].rules = newest;
}

void replica_world_hold_runtime(struct replica_world *world, uint32_t node, uint64_t runtime)
{
    world->nodes[node].runtime_hold = runtime;
}
