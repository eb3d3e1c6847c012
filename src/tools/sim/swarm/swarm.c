/* tools/sim/swarm/swarm.c - see tools/sim/swarm/swarm.h. */
#include "tools/sim/swarm/swarm.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "tools/sim/disk/sim_disk.h"
#include "tools/sim/swarm/faults.h"
#include "tools/sim/swarm/swarm_private.h"

enum {
    FORM_MS = 30000,    /* the service answers within this, when nothing is broken */
    WATCH_MS = 400,     /* the watchman looks for nodes that are down this often */
    LIVENESS_MS = 4000, /* and LIVENESS_ELECTIONS election timeouts: until all is well after mending */
    LIVENESS_ELECTIONS = 30,
    LIVENESS_SNAPSHOTS = 12, /* and so many jobs of a snapshot thread, when they are slow, and a file at its rate */
    LIVENESS_BYTES = 100000,
    LIVENESS_JOINERS = 4, /* with churn that many may fetch one, one after the other (seed 3305) */
    LIVENESS_VIEWS = 4,   /* and so many jobs of readers: their views come back before a machine is exchanged */
    WORK_STEP_MS = 10,
    WORK_MS = 600000, /* workers end the open tasks within this, when nothing is broken */
    OFTEN_MS = 1500,
    FORMAT_MS = 2000,
    VIEW_MS_MAX = 1000,
    SEGMENTS_LEAST = 6, /* of the log, that a small disk has room for, */
    SEGMENTS_MOST = 20,
    ROOM_BYTES = 512 * 1024 /* beside snapshots */
};

/* --- when nodes take snapshots, and how they send them -------------------------------------------------------- */

/* Thresholds so small that a seed sees many snapshots, and logs that begin after them; in one seed of four none is
 * taken unless by hand. */
static void swarm_draw_snapshots(struct replica_world_options *how, struct prng *prng)
{
    struct replica_snapshots *snapshots = &how->snapshots;
    how->snapshot_ms_max = (uint32_t)prng_below(prng, prng_below(prng, 4) == 0 ? 600 : 100);
    how->segment_bytes = DISK_BLOCK_BYTES * prng_between(prng, 12, 64);
    snapshots->keep = prng_below(prng, prng_below(prng, 2) == 0 ? 4 : 200);
    snapshots->keep_bytes = prng_below(prng, 4) == 0 ? prng_between(prng, 1000, 20000) : 0;
    snapshots->chunk_bytes = (uint32_t)prng_between(prng, 512, prng_below(prng, 2) == 0 ? 1024 : 65536);
    snapshots->rate = prng_below(prng, 4) == 0 ? prng_between(prng, 5000, 100000) : 0;
    snapshots->zstd = prng_below(prng, 4) == 0;
    switch (prng_below(prng, 4)) {
    case 0:
        snapshots->entries = prng_between(prng, 5, 300);
        break;
    case 1:
        snapshots->bytes = prng_between(prng, 1000, 50000);
        snapshots->rest_ms = snapshots->bytes % 3 == 0 ? snapshots->bytes % 1000 : 0;
        break;
    case 2:
        snapshots->every_ms = prng_between(prng, 200, 5000);
        break;
    default:
        break;
    }
}

/* Each snapshot contains the code. With large libraries, tiny chunks and low rates would make a transfer outlast the
 * deadline for recovery, and so fail a correct service. */
static void allow_for_code(struct replica_snapshots *snapshots, size_t code_bytes)
{
    enum { SMALL_CODE_BYTES = 32 * 1024, CHUNKS_OF_CODE = 32 };
    if (code_bytes <= SMALL_CODE_BYTES)
        return;
    snapshots->chunk_bytes += (uint32_t)(code_bytes / CHUNKS_OF_CODE);
    snapshots->rate += snapshots->rate != 0 ? code_bytes : 0;
}

/* --- the report on nodes that do not settle ------------------------------------------------------------------- */

/* What a seed says of its nodes when they do not come to rest: how far each is, why it is down,
 * and what holds the room of a small disk. */

enum { NODE_BYTES = 1100 };

struct files {
    struct disk *disk;
    char *text;
    size_t size; /* of the text so far; at most NODE_BYTES */
};

static void say_file(void *context, const char *name)
{
    struct files *files = context;
    struct disk_file *file = NULL;
    uint64_t bytes = 0;
    if (files->size >= NODE_BYTES || files->disk->open(files->disk, name, 0, &file) != STATUS_OK)
        return;
    if (files->disk->size(files->disk, file, &bytes) == STATUS_OK)
        files->size += (size_t)snprintf(files->text + files->size, NODE_BYTES - files->size, " %s %llu", name,
                                        (unsigned long long)bytes);
    files->disk->close(files->disk, file);
}

static void say_node(const struct swarm *swarm, uint32_t node, char text[NODE_BYTES])
{
    struct replica_world_status s;
    struct disk *disk = replica_world_disk(swarm->world, node);
    uint64_t free = 0, volume = 0;
    replica_world_status(swarm->world, node, &s);
    size_t size = (size_t)snprintf(text, NODE_BYTES, "%u %s %s term %llu commit %llu last %llu applied %llu",
                                   node + 1, s.up ? "up" : replica_world_fatal(swarm->world, node),
                                   s.raft      ? raft_role_name((enum raft_role)s.role)
                                   : s.mending ? "mending"
                                               : "forming",
                                   (unsigned long long)s.term, (unsigned long long)s.commit,
                                   (unsigned long long)s.last, (unsigned long long)s.applied);
    if (s.owes && size < NODE_BYTES)
        size += (size_t)snprintf(text + size, NODE_BYTES - size, " owes entries");
    if (s.parked && size < NODE_BYTES)
        size += (size_t)snprintf(text + size, NODE_BYTES - size, " parked: %.100s", s.parked_why);
    if (!swarm->small_disks || size >= NODE_BYTES || disk->space(disk, &free, &volume) != STATUS_OK)
        return;
    size += (size_t)snprintf(text + size, NODE_BYTES - size, ", %llu of %llu bytes free beside",
                             (unsigned long long)free, (unsigned long long)volume);
    struct files files = {.disk = disk, .text = text, .size = size};
    (void)disk->list(disk, say_file, &files);
}

/* Writes `what`, then of each node how far it is, and what is on a small disk. */
void swarm_say_nodes(const struct swarm *swarm, const char *what, char text[SWARM_BROKEN_BYTES])
{
    char node[NODE_BYTES];
    size_t size = (size_t)snprintf(text, SWARM_BROKEN_BYTES, "%s:", what);
    for (uint32_t i = 0; i < swarm->field.nodes && size < SWARM_BROKEN_BYTES; i++) {
        say_node(swarm, i, node);
        size += (size_t)snprintf(text + size, SWARM_BROKEN_BYTES - size, " [%s]", node);
    }
}

/* --- drawing ---------------------------------------------------------------------------------------------------------------- */

static void add_strikes(struct swarm *swarm, struct prng *prng, uint32_t place)
{
    const struct fault *fault = fault_at(place);
    static const uint32_t thirds[] = {1, 3, 9}; /* of the usual time between two strikes */
    uint32_t mean = fault->every_ms * thirds[prng_below(prng, 3)] / 3;
    for (uint64_t at = prng_below(prng, 2 * mean); at < swarm->options.fault_ms;
         at += prng_between(prng, 1, 2 * mean)) {
        if (swarm->script_count == SWARM_STRIKES_MAX)
            return;
        struct strike strike = {.at = (uint32_t)at,
                                .fault = place,
                                .node = (uint32_t)prng_below(prng, swarm->field.nodes),
                                .leader = prng_below(prng, 2) == 0,
                                .amount = (uint32_t)prng_below(prng, fault->amount_max + 1u),
                                .lasts = (uint32_t)prng_below(prng, fault->lasts_ms + 1u)};
        strike.peer = (strike.node + 1 + (uint32_t)prng_below(prng, swarm->field.nodes)) % swarm->field.nodes;
        swarm->script[swarm->script_count++] = strike;
    }
}

static void sort_script(struct swarm *swarm)
{
    for (size_t i = 1; i < swarm->script_count; i++) {
        struct strike strike = swarm->script[i];
        size_t place = i;
        for (; place > 0 && swarm->script[place - 1].at > strike.at; place--)
            swarm->script[place] = swarm->script[place - 1];
        swarm->script[place] = strike;
    }
}

/* Whether the fault may strike in this seed. In every eighth one of the simulator's own service nodes are restarted,
 * and in half of these nothing else happens, so that no request may be lost. */
static bool may_strike(const struct swarm *swarm, uint32_t place)
{
    const uint64_t turn = swarm->options.seed % 16;
    const bool restart = fault_at(place)->strike == operator_restart;
    if (swarm->options.wear != 0 && place == fault_named("silence"))
        return false; /* it could last into an outage, in which the holder of a write must answer in time (outages.c) */
    if (swarm->options.faults != UINT64_MAX || swarm->options.workload.deploy == NULL)
        return (swarm->options.faults >> place & 1) != 0;
    return turn == 3 ? restart : turn == 11 || !fault_ends(place);
}

/* A quarter of the faults are on, of those that strike often by nature half; in one seed of eight none is, so that the
 * workload is seen alone. */
static void draw_script(struct swarm *swarm, struct prng *prng)
{
    bool quiet = prng_below(prng, 8) == 0;
    swarm->script = mem_zalloc(SWARM_STRIKES_MAX, sizeof *swarm->script);
    swarm->active = mem_zalloc(SWARM_STRIKES_MAX, sizeof *swarm->active);
    for (uint32_t place = 0; place < faults_count(); place++) {
        uint64_t draw = prng_below(prng, fault_at(place)->every_ms <= OFTEN_MS ? 2 : 4);
        bool on = draw == 0 && !quiet && may_strike(swarm, place) &&
                  (!fault_is_own(place) || swarm->options.workload.deploy != NULL) &&
                  ((swarm->options.churn == 0 && swarm->options.wear == 0) || !fault_destroys(place));
        if (fault_at(place)->strike == snapshot_fault_strike)
            on = swarm_spoils(swarm);
        if (fault_at(place)->strike == tight_memory_strike)
            on = swarm_has_tight_memory(swarm);
        if (on)
            add_strikes(swarm, prng, place);
    }
    sort_script(swarm);
}

/* Draws the options that only the simulator's own service is tried with. They have random numbers of their own: a
 * script of a user's seed (tidelock.sim) must stay what it was. */
static void draw_own(struct swarm *swarm, struct replica_world_options *how)
{
    struct prng *prng = &swarm->own_prng;
    if (swarm->options.workload.begun != NULL)
        return;
    how->scrub_rate = prng_below(prng, 2) == 0 ? 0 : prng_between(prng, 1000, 1000000);
    swarm->limps = prng_below(prng, swarm->options.streams ? 2 : 4) == 0 && swarm->field.nodes >= 3 &&
                   swarm->options.churn == 0;
    swarm->puts_back = swarm->options.seed % 4 == 3 && swarm->field.nodes >= 3 && swarm->options.churn == 0;
    swarm->priorities = prng_below(prng, 4) == 0;
    swarm->small_disks = prng_below(prng, 4) == 0;
    how->view_ms_max = (uint32_t)(prng_below(prng, 4) == 0 ? VIEW_MS_MAX : 0);
    how->gathers = prng_below(prng, 2) == 0;
    how->offers_writes = swarm->options.seed % 5 == 4;
    how->snapshots.packs = (swarm->options.seed + 6) % 7 >= 2;
    how->at_once = swarm->options.seed % 10 == 0;
    how->sweep_rows = prng_below(prng, 2) == 0 ? 0 : prng_between(prng, 1, 50);
}

static void make_world(struct swarm *swarm, struct prng *prng)
{
    struct replica_world_options how = {
        .seed = prng_next(prng),
        .nodes = swarm->field.nodes,
        .delay_ms_max = (uint32_t)prng_between(prng, 1, prng_below(prng, 4) == 0 ? 40 : 5),
        .write_ms_max = (uint32_t)prng_below(prng, prng_below(prng, 4) == 0 ? 40 : 4),
        .apply_ms_max = (uint32_t)prng_below(prng, 4),
        .election_ms = (uint32_t)prng_between(prng, 150, 1000),
        .lua_bytes_max = SWARM_LUA_BYTES_MAX,
        .link_deadlines = true,
        .invariants = swarm->options.invariants,
        .keep_log = swarm->options.workload.begun != NULL || swarm_has_streams(swarm),
        .cache_bytes = prng_below(prng, 2) == 0 ? 0 : (size_t)1 << prng_between(prng, 8, 16)};
    swarm_draw_snapshots(&how, prng);
    if (swarm->options.format && how.snapshots.entries == 0 && how.snapshots.every_ms == 0)
        how.snapshots.every_ms = FORMAT_MS;
    draw_own(swarm, &how);
    allow_for_code(&how.snapshots, swarm->options.bundles.size);
    swarm_spoils_begin(swarm, &how);
    how.heartbeat_ms = how.election_ms / (uint32_t)prng_between(prng, 3, 10);
    char line[REPLICA_WORLD_LINE_BYTES];
    replica_world_line(swarm->founders, line);
    swarm->election_ms = how.election_ms;
    swarm->snapshot_ms =
        (uint64_t)LIVENESS_SNAPSHOTS * how.snapshot_ms_max + (uint64_t)LIVENESS_VIEWS * how.view_ms_max + 4000;
    if (how.snapshots.rate != 0)
        swarm->snapshot_ms += (swarm->options.churn != 0 ? (uint64_t)LIVENESS_JOINERS : 1) * LIVENESS_BYTES * 1000 /
                              how.snapshots.rate;
    swarm->field.delay_ms_max = how.delay_ms_max;
    swarm->field.write_ms_max = how.write_ms_max;
    swarm->field.apply_ms_max = how.apply_ms_max;
    swarm->field.snapshot_ms_max = how.snapshot_ms_max;
    swarm->world = replica_world_new(&how, line, swarm->options.bundles);
    swarm->field.world = swarm->world;
    swarm_upgrade_begin(swarm);
    swarm_wear_begin(swarm);
    for (uint32_t i = 0; swarm->priorities && i < swarm->field.nodes; i++)
        replica_world_priority(swarm->world, i, (uint8_t)prng_below(&swarm->own_prng, 3));
    for (uint32_t i = 0; swarm->small_disks && i < swarm->field.nodes; i++)
        sim_disk_set_size(replica_world_disk(swarm->world, i),
                          prng_between(&swarm->own_prng, SEGMENTS_LEAST, SEGMENTS_MOST) * how.segment_bytes +
                              ROOM_BYTES);
    if (swarm_has_tight_memory(swarm))
        swarm_tight_memory_begin(swarm);
    if (swarm->options.churn != 0)
        swarm_members_begin(swarm, swarm->founders);
}

struct swarm *swarm_new(const struct swarm_options *options)
{
    static const uint32_t sizes[] = {1, 2, 3, 3, 3, 3, 3, 4, 5, 5};
    struct prng prng;
    struct swarm *swarm = mem_zalloc(1, sizeof *swarm);
    CHECK(options->clients <= SWARM_CLIENTS_MAX);
    swarm->options = *options;
    prng_seed(&prng, options->seed);
    uint32_t drawn = sizes[prng_below(&prng, sizeof sizes / sizeof *sizes)];
    swarm->field.nodes = options->nodes > 0 ? options->nodes : drawn;
    swarm->founders = swarm->field.nodes;
    if (options->spares) {
        const uint32_t nodes = options->nodes > 0 ? options->nodes : 5 + (uint32_t)prng_below(&prng, 3);
        swarm->field.nodes = nodes;
        swarm->founders = nodes < 3 ? nodes : nodes < 7 ? 3 : 5;
    } else if (options->churn != 0) {
        swarm->field.nodes = REPLICA_WORLD_NODES_MAX;
        swarm->founders = drawn;
    }
    swarm->voters = (1u << swarm->founders) - 1;
    swarm->early = prng_below(&prng, 4) == 0 && options->churn == 0;
    /* Requests that are kept to be run again by script are each sent once. */
    swarm->sessions = options->workload.begun == NULL && options->seed % 2 == 0;
    swarm->leases = options->workload.begun == NULL && options->seed % 3 == 0;
    prng_seed(&swarm->prng, prng_next(&prng));
    prng_seed(&swarm->watch_prng, ~options->seed);
    prng_seed(&swarm->streams.prng, options->seed);
    prng_seed(&swarm->field.prng, prng_next(&prng));
    prng_seed(&swarm->own_prng, options->seed ^ UINT64_C(0x6f776e)); /* "own" */
    swarm->field.workload = &swarm->options.workload;
    make_world(swarm, &prng);
    draw_script(swarm, &prng);
    return swarm;
}

void swarm_free(struct swarm *swarm)
{
    replica_world_free(swarm->world);
    swarm_wear_free(swarm);
    mem_free(swarm->script);
    mem_free(swarm->active);
    swarm_clients_free(swarm);
    mem_free(swarm);
}

struct strike *swarm_script(struct swarm *swarm, size_t **count)
{
    *count = &swarm->script_count;
    return swarm->script;
}

uint32_t swarm_struck(const struct swarm *swarm, size_t fault)
{
    CHECK(fault < faults_count());
    return swarm->struck[fault];
}

struct replica_world *swarm_world(struct swarm *swarm)
{
    return swarm->world;
}

/* --- telling ------------------------------------------------------------------------------------------------------------------ */

void swarm_broke(struct swarm *swarm, const char *what)
{
    if (swarm->report->broken != NULL)
        return;
    snprintf(swarm->broken, sizeof swarm->broken, "%s", what);
    struct transcript *t = replica_world_transcript(swarm->world);
    if (transcript_begin(t, swarm_now(swarm), 0, "failed")) {
        transcript_text(t, "what", what);
        transcript_end(t);
    }
    swarm->report->broken = swarm->broken;
}

static void say_unsettled(struct swarm *swarm, const char *what)
{
    char said[SWARM_BROKEN_BYTES];
    swarm_say_nodes(swarm, what, said);
    swarm_broke(swarm, said);
}

/* --- the first phase ------------------------------------------------------------------------------------------------------------ */

/* A node ends itself, or refuses to start, for a cause alone: its disk failed it or was damaged, or the cluster removed
 * it (churn.c looks whether that is so). */
static void hold_ends(struct swarm *swarm)
{
    static const char *const removals[] = {"was removed", "not a member of this cluster", "not the one this id",
                                           "not let in"};
    char what[1200];
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        const char *why = replica_world_ended(swarm->world, i);
        bool cause = why == NULL || swarm->field.destroyed[i] || swarm_upgrade_ends(swarm, why) ||
                     swarm_wear_ends(swarm, i, why);
        for (size_t k = 0; !cause && swarm->options.churn != 0 && k < sizeof removals / sizeof *removals; k++)
            cause = strstr(why, removals[k]) != NULL;
        if (cause)
            continue;
        snprintf(what, sizeof what, "node %u ended, and nothing was wrong with it: %s", i + 1, why);
        swarm_broke(swarm, what);
    }
}

static void check_parking(struct swarm *swarm)
{
    char what[400];
    if (swarm_has_tight_memory(swarm) && swarm_find_needless_parking(swarm, what, sizeof what))
        swarm_broke(swarm, what);
}

void swarm_run_to(struct swarm *swarm, uint64_t at)
{
    if (at <= swarm_now(swarm) || swarm->report->broken != NULL)
        return;
    const char *broken = swarm_run_with_streams(swarm, at);
    if (broken != NULL)
        swarm_broke(swarm, broken);
    hold_ends(swarm);
    check_parking(swarm);
}

static void trace_strike(struct swarm *swarm, const char *kind, const struct strike *strike)
{
    struct transcript *t = replica_world_transcript(swarm->world);
    if (!transcript_begin(t, swarm_now(swarm), strike->node + 1, kind))
        return;
    transcript_text(t, "fault", fault_at(strike->fault)->name);
    transcript_number(t, "peer", strike->peer + 1);
    transcript_number(t, "amount", strike->amount);
    transcript_number(t, "lasts", strike->lasts);
    transcript_end(t);
}

static void strike_now(struct swarm *swarm, const struct strike *scripted)
{
    const struct fault *fault = fault_at(scripted->fault);
    struct strike strike = *scripted;
    uint32_t leader = strike.leader ? replica_world_leader(swarm->world) : REPLICA_WORLD_NOBODY;
    if (leader != REPLICA_WORLD_NOBODY)
        strike.node = leader;
    trace_strike(swarm, "strike", &strike);
    fault->strike(&swarm->field, &strike);
    swarm->report->strikes++;
    swarm->struck[strike.fault]++;
    if (fault->mend != NULL)
        swarm->active[swarm->active_count++] = strike;
}

static void mend_at(struct swarm *swarm, size_t place)
{
    struct strike strike = swarm->active[place];
    swarm->active[place] = swarm->active[--swarm->active_count];
    trace_strike(swarm, "mend", &strike);
    fault_at(strike.fault)->mend(&swarm->field, &strike);
}

/* Or says that the disk failed just then: the fault of a write names no file. */
static bool names_a_file(const char *why)
{
    static const char *const files[] = {"log-", "vote", "identity", "bundles", "snapshot-", "simulated failure"};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++)
        if (strstr(why, files[i]) != NULL)
            return true;
    return false;
}

/* Starts nodes that are down, sometimes: a supervisor that takes its time. A node whose disk lost promised data may
 * refuse, and must say which file. Once all must come to rest, a node that the cluster removed stays down. */
static void watch(struct swarm *swarm, uint32_t chance)
{
    struct replica_world_status status;
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        replica_world_status(swarm->world, i, &status);
        if (status.up || !swarm_may_start(swarm, i) || prng_below(&swarm->watch_prng, chance) != 0)
            continue;
        if (chance == 1 && swarm_has_left(swarm, i))
            continue;
        swarm_upgrade_start(swarm, i);
        if (replica_world_start(swarm->world, i))
            continue;
        const char *why = replica_world_fatal(swarm->world, i);
        if (swarm->field.destroyed[i] && !names_a_file(why))
            say_unsettled(swarm, "a node with a damaged disk does not name the file");
    }
    swarm->watch_at = swarm_now(swarm) + WATCH_MS;
}

static uint64_t next_time(const struct swarm *swarm, uint64_t until)
{
    uint64_t at = until < swarm->watch_at ? until : swarm->watch_at;
    if (swarm->next_strike < swarm->script_count) {
        uint64_t strike_at = swarm->script_began + swarm->script[swarm->next_strike].at;
        at = strike_at < at ? strike_at : at;
    }
    for (size_t i = 0; i < swarm->active_count; i++) {
        uint64_t mend_at_ms = swarm->script_began + swarm->active[i].at + swarm->active[i].lasts;
        at = mend_at_ms < at ? mend_at_ms : at;
    }
    for (uint32_t i = 0; i < swarm->options.clients; i++)
        at = swarm->clients[i].next_at < at ? swarm->clients[i].next_at : at;
    if (swarm->options.churn != 0 && swarm->churn.next_at < at)
        at = swarm->churn.next_at;
    if (swarm->options.workload.work != NULL && swarm->work_at < at)
        at = swarm->work_at;
    return at;
}

/* Returns false when the workers have nothing left to do. */
static bool step_workers(struct swarm *swarm, bool healed)
{
    const struct workload *workload = &swarm->options.workload;
    const bool more = workload->work(workload->context, swarm->world, swarm->field.nodes, healed);
    swarm->work_at = swarm_now(swarm) + WORK_STEP_MS;
    if (workload->wrong(workload->context) != NULL)
        swarm_broke(swarm, workload->wrong(workload->context));
    return more;
}

void swarm_step_clients(struct swarm *swarm, bool may_begin)
{
    for (uint32_t i = 0; i < swarm->options.clients; i++)
        if (swarm->clients[i].next_at <= swarm_now(swarm))
            swarm_client_step(swarm, i, may_begin);
}

static void fault_phase(struct swarm *swarm)
{
    uint64_t until = swarm->script_began + swarm->options.fault_ms;
    while (swarm_now(swarm) < until && swarm->report->broken == NULL) {
        swarm_run_to(swarm, next_time(swarm, until));
        uint64_t now = swarm_now(swarm);
        for (; swarm->next_strike < swarm->script_count &&
               swarm->script_began + swarm->script[swarm->next_strike].at <= now;
             swarm->next_strike++)
            strike_now(swarm, &swarm->script[swarm->next_strike]);
        for (size_t i = swarm->active_count; i > 0; i--)
            if (swarm->script_began + swarm->active[i - 1].at + swarm->active[i - 1].lasts <= now)
                mend_at(swarm, i - 1);
        swarm_step_clients(swarm, true);
        if (swarm->options.workload.work != NULL && swarm->work_at <= now)
            (void)step_workers(swarm, false);
        if (swarm->options.churn != 0 && swarm->churn.next_at <= now)
            swarm_members_step(swarm);
        if (swarm->watch_at <= now) {
            if (swarm_mends_in_vain(swarm))
                swarm_broke(swarm, "a node mends its log, and nothing has damaged it");
            swarm_wear(swarm);
            watch(swarm, 8);
        }
    }
}

/* --- mending, and what must come of it ------------------------------------------------------------------------------------------ */

static void mend_all(struct swarm *swarm)
{
    swarm->churn.absent = 0;
    while (swarm->active_count > 0)
        mend_at(swarm, swarm->active_count - 1);
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        sim_disk_calm(replica_world_disk(swarm->world, i));
        replica_world_hang(swarm->world, i, 0);
        replica_world_resume(swarm->world, i);
        faults_feed(&swarm->field, i);
    }
    if (swarm->upgrades)
        swarm_upgrade_all(swarm);
    watch(swarm, 1);
}

/* All that can be up have applied everything, the same, and know one leader. */
static bool is_settled(struct swarm *swarm)
{
    struct replica_world_status first = {0};
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        struct replica_world_status status;
        replica_world_status(swarm->world, i, &status);
        if (swarm_is_left_over(swarm, i))
            return false;
        if ((!status.up && swarm->field.destroyed[i]) || !swarm_is_member(swarm, i))
            continue;
        if (!status.raft || status.applied < status.commit || status.applied < status.last || status.migrating ||
            status.owes || faults_rebuilds(&swarm->field, i) ||
            (swarm->field.spoiled[i] != 0 && !snapshot_fault_healed(&swarm->field, i)))
            return false;
        if (first.raft && (status.applied != first.applied || status.digest_hi != first.digest_hi ||
                           status.digest_lo != first.digest_lo || status.leader != first.leader))
            return false;
        first = status;
    }
    return first.raft && first.leader != 0 && swarm_is_upgraded(swarm);
}

/* Has waiting clients look for their answers at once. */
static void wake_clients(struct swarm *swarm)
{
    for (uint32_t i = 0; i < swarm->options.clients; i++)
        if (swarm->clients[i].busy)
            swarm->clients[i].next_at = swarm_now(swarm);
}

static uint64_t fetched_bytes(const struct swarm *swarm)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        struct replica_world_status status;
        replica_world_status(swarm->world, i, &status);
        bytes += status.fetched;
    }
    return bytes;
}

/* With `asks`, clients keep asking until one has a fresh answer, then stop. Everything must come to rest. */
static void settle(struct swarm *swarm, bool asks)
{
    const uint64_t patience_ms =
        LIVENESS_MS + (uint64_t)LIVENESS_ELECTIONS * swarm->election_ms + swarm->snapshot_ms;
    uint64_t until = swarm_now(swarm) + patience_ms;
    uint64_t before = swarm->answers;
    /* A user's service may have any size, so the wait is extended while snapshots are being fetched. */
    enum { EXTENSIONS_MAX = 20 };
    uint32_t extensions = swarm->options.workload.begun != NULL ? EXTENSIONS_MAX : 0;
    uint64_t fetched = fetched_bytes(swarm);
    while (swarm->report->broken == NULL) {
        bool fresh = !asks || swarm->answers > before || swarm->options.requests != NULL;
        if (fresh && !swarm_clients_busy(swarm) && is_settled(swarm))
            return;
        if (swarm_now(swarm) >= until && swarm_rescue(swarm))
            until = swarm_now(swarm) + patience_ms;
        if (swarm_now(swarm) >= until && extensions > 0 && fetched_bytes(swarm) > fetched) {
            extensions--;
            fetched = fetched_bytes(swarm);
            until = swarm_now(swarm) + patience_ms;
        }
        if (swarm_now(swarm) >= until) {
            say_unsettled(swarm, fresh ? "the cluster does not come to rest after the faults ended"
                                       : "the cluster does not answer after the faults ended");
            return;
        }
        swarm_run_to(swarm, swarm_now(swarm) + 5);
        wake_clients(swarm);
        swarm_step_clients(swarm, !fresh);
        if (swarm->watch_at <= swarm_now(swarm))
            watch(swarm, 1);
    }
}

static void liveness_phase(struct swarm *swarm)
{
    settle(swarm, true);
}

void swarm_run_load(struct swarm *swarm, uint64_t ms)
{
    const uint64_t until = swarm_now(swarm) + ms;
    while (swarm_now(swarm) < until && swarm->report->broken == NULL) {
        swarm_run_to(swarm, swarm_now(swarm) + 5);
        swarm_step_clients(swarm, true);
    }
}

/* Some outages strike before the cluster has recovered from the one before. */
static void outage_phase(struct swarm *swarm)
{
    enum { OUTAGES = 3, LOAD_MS = 200, LAG_MS = 100, ABSENT_ELECTIONS = 6 };
    struct prng *prng = &swarm->wear_prng;
    bool recovered = true;
    for (uint32_t left = OUTAGES; left > 0 && swarm->report->broken == NULL; left--) {
        swarm_run_load(swarm, prng_below(prng, recovered ? LOAD_MS : 3 * swarm->election_ms));
        swarm_outage_begin(swarm);
        swarm_run_load(swarm, prng_below(prng, LAG_MS));
        const bool evident = swarm_outage_strike(swarm, recovered);
        swarm_run_load(swarm, evident ? ABSENT_ELECTIONS * (uint64_t)swarm->election_ms : 0);
        recovered = evident || left == 1 || prng_below(prng, 3) != 0;
        if (recovered)
            liveness_phase(swarm);
    }
    replica_world_slow_starts(swarm->world, 0);
}

/* The workers rest while the nodes settle, before this phase and at its end. Clients order no further work. */
static void work_phase(struct swarm *swarm)
{
    const uint64_t until = swarm_now(swarm) + WORK_MS;
    while (swarm->report->broken == NULL && step_workers(swarm, true)) {
        if (swarm_now(swarm) >= until)
            say_unsettled(swarm, "the workers get no further after the faults ended");
        swarm_run_to(swarm, swarm->work_at);
        if (swarm->watch_at <= swarm_now(swarm))
            watch(swarm, 1);
    }
    settle(swarm, false);
}

/* Waits until a client has an answer: the cluster has formed, and applies. */
static void form(struct swarm *swarm)
{
    uint64_t until = swarm_now(swarm) + FORM_MS;
    while (swarm->report->broken == NULL && swarm->answers == 0) {
        if (swarm_now(swarm) >= until)
            say_unsettled(swarm, swarm->options.workload.begun != NULL && swarm->list_count == 0
                                     ? "the workload made no calls"
                                     : "the service does not answer");
        swarm_run_to(swarm, swarm_now(swarm) + 20);
        for (uint32_t i = 0; i < swarm->options.clients; i++)
            swarm_client_step(swarm, i, true);
    }
}

/* By script: as long as that took when the script was made. */
static void form_scripted(struct swarm *swarm)
{
    uint64_t until = swarm->began + swarm->options.form_ms;
    while (swarm->report->broken == NULL && swarm_now(swarm) < until) {
        uint64_t at = until;
        for (uint32_t i = 0; i < swarm->options.clients; i++)
            at = swarm->clients[i].next_at < at ? swarm->clients[i].next_at : at;
        swarm_run_to(swarm, at > swarm_now(swarm) ? at : swarm_now(swarm) + 1);
        swarm_step_clients(swarm, true);
    }
}

static void verdicts(struct swarm *swarm)
{
    for (uint32_t i = 0; i < swarm->field.nodes && swarm->report->broken == NULL; i++) {
        const char *wrong = NULL;
        if (swarm_is_up(swarm, i) && swarm_is_member(swarm, i))
            wrong = swarm->options.workload.verdict(swarm->options.workload.context, swarm->world, i);
        if (wrong != NULL)
            swarm_broke(swarm, wrong);
    }
}

/* The leader's state must get a seal without the help of a further write. A snapshot is as good: a majority has confirmed
 * it, and the seal may have been compacted. */
static void await_seal(struct swarm *swarm)
{
    const uint64_t until = swarm_now(swarm) + LIVENESS_MS + (uint64_t)LIVENESS_ELECTIONS * swarm->election_ms;
    const uint32_t leader = replica_world_leader(swarm->world);
    struct replica_world_status state;
    if (leader == REPLICA_WORLD_NOBODY)
        return;
    replica_world_status(swarm->world, leader, &state);
    while (swarm->report->broken == NULL && state.snapshot < state.applied &&
           !replica_world_has_sealed(swarm->world, &state)) {
        if (swarm_now(swarm) >= until)
            say_unsettled(swarm, "the last write is not sealed");
        swarm_run_to(swarm, swarm_now(swarm) + 5);
        if (swarm->watch_at <= swarm_now(swarm))
            watch(swarm, 1);
    }
}

/* Begins a phase. A failure that was found before belongs to the previous one. */
static void enter_phase(struct swarm *swarm, const char *phase)
{
    struct transcript *t = replica_world_transcript(swarm->world);
    if (swarm->report->broken != NULL)
        return;
    swarm->report->phase = phase;
    if (transcript_begin(t, swarm_now(swarm), 0, "phase")) {
        transcript_text(t, "phase", phase);
        transcript_end(t);
    }
}

static void run_phases(struct swarm *swarm, struct swarm_report *report)
{
    swarm->gentle = swarm->wear_rarity == 0 && !swarm->options.spares;
    for (size_t i = 0; i < swarm->script_count; i++)
        swarm->gentle = swarm->gentle && fault_at(swarm->script[i].fault)->strike == operator_restart;
    enter_phase(swarm, "forming");
    swarm->began = swarm_now(swarm);
    swarm_clients_begin(swarm);
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        swarm_run_to(swarm, swarm_now(swarm) + prng_below(&swarm->prng, 200));
        if (swarm_may_start(swarm, i))
            (void)replica_world_start(swarm->world, i);
    }
    if (swarm->options.requests != NULL)
        form_scripted(swarm);
    else if (!swarm->early)
        form(swarm);
    enter_phase(swarm, "faults");
    swarm->script_began = swarm_now(swarm);
    swarm->watch_at = swarm_now(swarm) + WATCH_MS;
    fault_phase(swarm);
    swarm->gentle = false;
    enter_phase(swarm, "mending");
    if (report->broken == NULL)
        mend_all(swarm);
    enter_phase(swarm, "liveness");
    liveness_phase(swarm);
    if (swarm->wear_rarity != 0 && report->broken == NULL) {
        enter_phase(swarm, "healing");
        swarm_find_wear(swarm);
        liveness_phase(swarm);
        enter_phase(swarm, "outages");
        outage_phase(swarm);
    }
    if (swarm->limps && report->broken == NULL) {
        enter_phase(swarm, "limping");
        swarm_limp(swarm);
        watch(swarm, 1);
        enter_phase(swarm, "recovery");
        liveness_phase(swarm);
    }
    if (swarm->options.churn != 0 && !swarm->options.spares && report->broken == NULL) {
        enter_phase(swarm, "leaving");
        swarm_leave(swarm);
        enter_phase(swarm, "recovery");
        liveness_phase(swarm);
    }
    if (swarm->options.workload.work != NULL && report->broken == NULL) {
        enter_phase(swarm, "tasks");
        work_phase(swarm);
    }
    enter_phase(swarm, "verdict");
    verdicts(swarm); /* first: while the streams settle, a node may find old damage, and restart */
    const char *wrong = report->broken == NULL ? swarm_settle_streams(swarm) : NULL;
    if (wrong != NULL)
        swarm_broke(swarm, wrong);
    await_seal(swarm);
    if (swarm->puts_back && report->broken == NULL) {
        enter_phase(swarm, "older copies");
        if (swarm_put_back(swarm)) {
            liveness_phase(swarm);
            verdicts(swarm);
        }
    }
}

void swarm_run(struct swarm *swarm, struct swarm_report *report)
{
    *report = (struct swarm_report){0};
    swarm->report = report;
    run_phases(swarm, report);
    report->nodes = swarm->field.nodes;
    report->form_ms = (uint32_t)(swarm->script_began - swarm->began);
    report->ms = swarm_now(swarm) - swarm->began;
    report->events = replica_world_events(swarm->world);
    report->committed = replica_world_committed(swarm->world);
    report->taken = replica_world_taken(swarm->world);
    report->installed = replica_world_installed(swarm->world);
    report->asked = swarm->churn.asked;
    report->granted = swarm->churn.granted;
    report->joined = swarm->churn.joined;
    report->removed = swarm->churn.removed;
    report->lost = swarm->churn.lost;
    report->hash = replica_world_hash(swarm->world);
}
