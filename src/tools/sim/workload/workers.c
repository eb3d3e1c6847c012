/* tools/sim/workload/workers.c - see tools/sim/workload/workers.h. */
#include "tools/sim/workload/workers.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "script/extension/bundle_build.h"
#include "script/language/runtime.h"
#include "script/module/bundle.h"
#include "tools/sim/cluster/followers.h"
#include "tools/sim/workload/service_private.h"
#include "wire/error.h"

enum {
    TIMEOUT_MS = 1000,
    TRIES_DEFAULT = 5, /* as the manual promises */
    ERROR_PAGE_BYTES = 3000,
    PROGRESS_REPORTS_MAX = 100, /* in one call */
    PROGRESS_MS = 40,           /* the most before the first report of progress; it doubles with each */
    CANCEL_MS_MOST = 2000,      /* between two selections of flows to cancel */
    ROUNDS = 21,
    FAULTY_ROUNDS = 10,
    ROUND_MS_LEAST = 1000, /* the leader hears of the other clocks in this time */
    ROUND_MS_MOST = 5000,
    CLOCK_LAG_MS = 500 /* cluster time has jumped once it is this close to the clocks */
};

/* A request that may be on its way. */
struct call {
    bool sent;
    uint32_t request;
};

/* The tasks of one lease, in the hands of one worker process. */
struct batch {
    size_t kind;
    enum { TAKING, RUNNING, EXCHANGING, REPORTING, GONE } phase;
    struct buffer args;  /* of its take, and later of its report */
    struct buffer tasks; /* the answer to the take */
    char lease[24];
    struct call call;
    uint64_t act_at;   /* when its handlers end, or it reports */
    uint64_t renew_at; /* UINT64_MAX: it does not renew */
    uint64_t retry_at; /* after the service has refused its command */
    uint64_t progress_at;
    uint64_t progress; /* the number of its last report */
    bool dies, repeats;
};

/* The live query of a kind of task. */
struct listener {
    struct call call;
    uint32_t answers;
    bool wants; /* tasks may be ready */
    bool taking;
};

struct workers {
    struct task_ledger ledger;
    struct tree *tree; /* of the host that runs `simulate` */
    struct vm *vm;
    struct buffer mounts;      /* of the services with tasks or flows, as packed strings */
    struct buffer cancellable; /* the mount and name of each flow that declares `cancel`, as packed strings */
    uint64_t cancel_at;        /* UINT64_MAX: this seed cancels nothing */
    struct prng prng;
    struct listener *listeners; /* by kind */
    struct batch *batches;
    size_t batches_count, batches_capacity;
    struct replica_world *world;
    uint32_t nodes;
    uint64_t now;    /* virtual ms, with the jumps */
    uint64_t jumped; /* their sum */
    uint32_t round;
    uint64_t round_at; /* when it began; 0: the faults have not ended */
    struct call sync;
    bool has_outage; /* the other side is down until the first round */
};

/* --- the services' declarations ------------------------------------------------------------------------------- */

/* Sets `reader` to the first name in a part of bundle_describe's map, and returns the number of names. */
static uint32_t read_names(struct slice shape, const char *part, struct pack_reader *reader)
{
    uint32_t count = 0;
    *reader = pack_reader_make(pack_own_field(shape, part));
    return pack_read_map(reader, &count) == STATUS_OK ? count : 0;
}

static void add_service(struct workers *workers, struct slice bundle, struct slice shape, struct buffer *why)
{
    struct task_ledger *ledger = &workers->ledger;
    struct pack_reader flows, tasks;
    struct slice mount, name;
    uint32_t count = read_names(shape, "tasks", &tasks);
    if (count + read_names(shape, "flows", &flows) == 0 || vm_mount_scratch(workers->vm, bundle, why) != STATUS_OK)
        return;
    CHECK(bundle_mount(bundle, &mount) == STATUS_OK);
    vm_set_deployed_in(workers->vm, mount, ledger->service->runtime);
    pack_text(&workers->mounts, mount);
    for (uint32_t i = read_names(shape, "cancel_of_flows", &flows); i > 0; i--) {
        CHECK(pack_read_text(&flows, &name) == STATUS_OK);
        if (packed_is_true(pack_own_next(&flows))) {
            pack_text(&workers->cancellable, mount);
            pack_text(&workers->cancellable, name);
        }
    }
    for (; count > 0 && pack_read_text(&tasks, &name) == STATUS_OK; count--) {
        ledger->kinds = mem_realloc(ledger->kinds, (ledger->kinds_count + 1) * sizeof *ledger->kinds);
        struct task_kind *kind = &ledger->kinds[ledger->kinds_count++];
        struct pack_reader tries = pack_reader_make(pack_own_next(&tasks));
        snprintf(kind->mount, sizeof kind->mount, "%.*s", (int)mount.size, (const char *)mount.data);
        snprintf(kind->name, sizeof kind->name, "%.*s", (int)name.size, (const char *)name.data);
        if (pack_read_u64(&tries, &kind->tries) != STATUS_OK)
            kind->tries = TRIES_DEFAULT;
        kind->has_done = packed_is_true(pack_own_field(pack_own_field(shape, "done_of_tasks"), kind->name));
        kind->has_progress = packed_is_true(pack_own_field(pack_own_field(shape, "progress_of_tasks"), kind->name));
    }
}

struct workers *workers_new(struct service *service, struct slice bundles, uint64_t seed)
{
    struct workers *workers = mem_zalloc(1, sizeof *workers);
    struct pack_reader reader;
    workers->ledger =
        (struct task_ledger){.service = service, .effects = tree_new(), .owners = tree_new(), .tasks = tree_new()};
    workers->has_outage = seed % 4 == 3;
    workers->cancel_at = seed % 2 == 1 ? 0 : UINT64_MAX;
    workers->tree = tree_new();
    workers->vm = vm_new(workers->tree, SWARM_LUA_BYTES_MAX);
    prng_seed(&workers->prng, seed ^ UINT64_C(0x776f726b)); /* "work" */
    for (uint32_t i = packed_list(bundles, &reader); i > 0; i--) {
        struct buffer shape = {0}, why = {0};
        struct slice bundle;
        CHECK(pack_read_text(&reader, &bundle) == STATUS_OK);
        if (bundle_describe(bundle, &shape, &why) == STATUS_OK)
            add_service(workers, bundle, buffer_slice(&shape), &why);
        buffer_close(&shape);
        buffer_close(&why);
    }
    workers->listeners = mem_zalloc(workers->ledger.kinds_count + 1, sizeof *workers->listeners);
    if (workers->mounts.size > 0)
        return workers;
    workers_free(workers);
    return NULL;
}

void workers_free(struct workers *workers)
{
    for (size_t i = 0; i < workers->batches_count; i++) {
        buffer_close(&workers->batches[i].args);
        buffer_close(&workers->batches[i].tasks);
    }
    vm_free(workers->vm);
    tree_free(workers->tree);
    tree_free(workers->ledger.effects);
    tree_free(workers->ledger.owners);
    tree_free(workers->ledger.tasks);
    buffer_close(&workers->mounts);
    buffer_close(&workers->cancellable);
    buffer_close(&workers->ledger.unsure);
    mem_free(workers->ledger.kinds);
    mem_free(workers->listeners);
    mem_free(workers->batches);
    mem_free(workers);
}

struct task_ledger *workers_ledger(struct workers *workers)
{
    return &workers->ledger;
}

/* --- requests ------------------------------------------------------------------------------------------------- */

/* Sends a request to any node, unless that one does not run. */
static struct call send(struct workers *workers, const char *name, struct slice args)
{
    const uint32_t node = (uint32_t)prng_below(&workers->prng, workers->nodes);
    const struct replica_world_look look = replica_world_look(workers->world, node);
    const struct request request = {
        .name = slice_text(name), .args = args, .timeout_ms = TIMEOUT_MS, .forward = true};
    if (!look.up || look.paused)
        return (struct call){0};
    return (struct call){.sent = true, .request = replica_world_ask(workers->world, node, &request)};
}

static bool is_waiting(const struct workers *workers, struct call call)
{
    return call.sent && !replica_world_settled(workers->world, call.request);
}

static bool is_invalid(const struct replica_world_reply *reply)
{
    struct slice code, message, data;
    return reply->replies > 0 && !reply->ok && error_unpack(reply->value, &code, &message, &data) == STATUS_OK &&
           (slice_equal(code, slice_text("BAD_ARGS")) || slice_equal(code, slice_text("TOO_LARGE")));
}

/* Repeats a batch's command until it has succeeded. Returns its answer then, and otherwise an empty slice. A worker whose results
 * the service cannot accept gives up, and its lease expires. */
static struct slice insist(struct workers *workers, struct batch *batch, const char *verb)
{
    char name[VM_NAME_MAX];
    if (is_waiting(workers, batch->call) || workers->now < batch->retry_at)
        return (struct slice){0};
    if (batch->call.sent) {
        const struct replica_world_reply reply = replica_world_reply(workers->world, batch->call.request);
        batch->call.sent = false;
        if (reply.ok)
            return reply.value;
        if (batch->phase == REPORTING && is_invalid(&reply)) {
            batch->phase = GONE;
            return (struct slice){0};
        }
        if (reply.index > 0) {
            batch->retry_at = workers->now + TIMEOUT_MS;
            return (struct slice){0};
        }
    }
    batch->call =
        send(workers, task_call_name(&workers->ledger.kinds[batch->kind], verb, name), buffer_slice(&batch->args));
    return (struct slice){0};
}

/* --- attempts ------------------------------------------------------------------------------------------------- */

static bool misbehaves(struct workers *workers, uint64_t percent)
{
    return workers->round < FAULTY_ROUNDS && prng_below(&workers->prng, 100) < percent;
}

static void pack_error(struct buffer *out, struct slice code, struct slice message, struct slice data,
                       bool definite, bool retry)
{
    const struct pack_fields fields = pack_fields(out);
    pack_put_text(fields, "code", code);
    pack_put_text(fields, "message", message);
    pack_put_boolean(fields, "definite", definite);
    pack_put_boolean(fields, "retry", retry);
    if (data.size > 0)
        pack_put_packed(fields, "data", data);
}

/* Asks the outside world, which answers a repeated key with its first result. False: `answer` is its refusal. */
static bool perform(struct workers *workers, const struct task_kind *kind, struct slice task, struct buffer *answer)
{
    const struct slice key = pack_own_field(task, "key");
    struct slice earlier, code, message, data;
    if (tree_get(workers->ledger.effects, key, &earlier)) {
        buffer_append(answer, earlier.data, earlier.size);
        return true;
    }
    service_begin_call(workers->vm, workers->now, prng_next(&workers->prng), 1, (struct slice){0});
    const enum vm_outcome outcome =
        vm_simulate(workers->vm, slice_text(kind->mount), kind->name, pack_own_field(task, "input"), answer);
    vm_end(workers->vm);
    if (outcome == VM_OK) {
        (void)tree_put(workers->ledger.effects, key, buffer_slice(answer));
        return true;
    }
    if (outcome == VM_PARK)
        error_pack(answer, ERROR_SCRIPT_ERROR, vm_why(workers->vm));
    CHECK(error_unpack(buffer_slice(answer), &code, &message, &data) == STATUS_OK);
    if (service_refusal_weight(code, message) >= 2)
        service_wrong(workers->ledger.service, "simulate of %s.%s: %.*s", kind->mount, kind->name,
                      (int)message.size, (const char *)message.data);
    return false;
}

/* Begins a report with the fields that identify the attempt. */
static struct pack_fields begin_report(struct slice task, struct buffer *out)
{
    static const char *const copied[] = {"id", "key", "attempt"};
    const struct pack_fields fields = pack_fields(out);
    for (size_t i = 0; i < sizeof copied / sizeof *copied; i++)
        pack_put_packed(fields, copied[i], pack_own_field(task, copied[i]));
    return fields;
}

/* Runs one attempt, and appends its report. */
static void attempt(struct workers *workers, const struct task_kind *kind, struct slice task, struct buffer *out)
{
    const uint64_t percent =
        packed_field_u64(task, "attempt") > 1 ? 50 : 15; /* so that some tasks use up their tries */
    struct buffer answer = {0};
    struct slice code, message, data;
    const struct pack_fields fields = begin_report(task, out);
    if (workers->has_outage && workers->round == 0) {
        char page[ERROR_PAGE_BYTES];
        pack_text(&answer, slice_make(memset(page, 'x', sizeof page), sizeof page));
        pack_error(pack_put(fields, "error"), slice_text("UNAVAILABLE"),
                   slice_text("the other side of a simulated worker is down"), buffer_slice(&answer), true, true);
    } else if (misbehaves(workers, percent)) {
        pack_error(pack_put(fields, "error"), slice_text("UNAVAILABLE"),
                   slice_text("a simulated worker failed without an effect"), (struct slice){0}, true,
                   prng_below(&workers->prng, 4) > 0);
    } else if (!perform(workers, kind, task, &answer)) {
        CHECK(error_unpack(buffer_slice(&answer), &code, &message, &data) == STATUS_OK);
        pack_error(pack_put(fields, "error"), code, message, data, true, false);
    } else if (misbehaves(workers, percent)) {
        pack_error(pack_put(fields, "error"), slice_text("FAILED"),
                   slice_text("a simulated worker failed after its effect"), (struct slice){0}, false, true);
    } else {
        pack_put_packed(fields, "result", buffer_slice(&answer));
    }
    buffer_close(&answer);
}

/* --- batches -------------------------------------------------------------------------------------------------- */

static void draw_lease(struct workers *workers, struct batch *batch)
{
    snprintf(batch->lease, sizeof batch->lease, "%" PRIx64, prng_next(&workers->prng));
}

/* Appends the arguments of a take. */
static void pack_take(struct workers *workers, const struct batch *batch, struct buffer *args)
{
    pack_name(args, batch->lease);
    pack_u64(args, prng_between(&workers->prng, 1, workers->round_at == 0 ? 8 : 200));
}

/* `after` is the batch whose lease it repeats, or NULL. There must be room for a batch, so that no other moves. */
static void begin_take(struct workers *workers, size_t kind, const struct batch *after)
{
    CHECK(workers->batches_count < workers->batches_capacity);
    struct batch *batch = &workers->batches[workers->batches_count++];
    *batch = (struct batch){.kind = kind, .phase = TAKING};
    if (after != NULL)
        memcpy(batch->lease, after->lease, sizeof batch->lease);
    else
        draw_lease(workers, batch);
    pack_array(&batch->args, 2);
    pack_take(workers, batch, &batch->args);
    workers->listeners[kind].taking = true;
    workers->listeners[kind].wants = false;
}

/* Draws what becomes of the tasks that a take has returned. */
static void begin_running(struct workers *workers, struct batch *batch, struct slice answer)
{
    struct pack_reader tasks;
    batch->phase = GONE;
    if (packed_list(pack_own_field(answer, "tasks"), &tasks) == 0)
        return;
    workers->listeners[batch->kind].wants = true;
    const uint64_t lease_ms = packed_field_u64(answer, "lease_ms");
    const uint64_t slow_ms = 2 * (misbehaves(workers, 30) ? packed_field_u64(answer, "timeout_ms") : lease_ms);
    buffer_clear(&batch->tasks);
    buffer_append(&batch->tasks, answer.data, answer.size);
    batch->progress = batch->progress_at = 0;
    batch->phase = RUNNING;
    batch->act_at = workers->now + prng_below(&workers->prng, misbehaves(workers, 15) ? slow_ms : 100);
    batch->dies = misbehaves(workers, 20);
    batch->repeats = misbehaves(workers, 15);
    batch->renew_at = misbehaves(workers, 30) ? UINT64_MAX : workers->now + lease_ms / 3;
}

/* Reports the numbers 1, 2, 3 as progress. Some reports repeat an earlier one, and none waits for the last. */
static void send_progress(struct workers *workers, struct batch *batch)
{
    const struct task_kind *kind = &workers->ledger.kinds[batch->kind];
    struct pack_reader tasks;
    struct buffer args = {0};
    char name[VM_NAME_MAX];
    const uint32_t held = packed_list(pack_own_field(buffer_slice(&batch->tasks), "tasks"), &tasks);
    const uint32_t count = held < PROGRESS_REPORTS_MAX ? held : PROGRESS_REPORTS_MAX;
    const uint64_t number = batch->progress > 0 && misbehaves(workers, 30)
                                ? prng_between(&workers->prng, 1, batch->progress)
                                : ++batch->progress;
    pack_array(&args, 1);
    pack_array(&args, count);
    for (uint32_t i = 0; i < count; i++) {
        const struct pack_fields fields = begin_report(pack_own_next(&tasks), &args);
        pack_u64(pack_put(fields, "number"), number);
        pack_u64(pack_put(fields, "value"), number);
    }
    (void)send(workers, task_call_name(kind, "progress", name), buffer_slice(&args));
    batch->progress_at = workers->now + prng_below(&workers->prng, (uint64_t)PROGRESS_MS << batch->progress);
    buffer_close(&args);
}

/* Sends the batch's report together with a take under a new lease. */
static void begin_exchange(struct workers *workers, struct batch *batch)
{
    struct buffer args = {0};
    struct pack_reader reports;
    char name[VM_NAME_MAX];
    (void)packed_list(buffer_slice(&batch->args), &reports);
    const struct slice list = pack_own_next(&reports);
    draw_lease(workers, batch);
    pack_array(&args, 3);
    buffer_append(&args, list.data, list.size);
    pack_take(workers, batch, &args);
    task_call_name(&workers->ledger.kinds[batch->kind], "exchange", name);
    if (misbehaves(workers, 15))
        (void)send(workers, name, buffer_slice(&args));
    batch->call = send(workers, name, buffer_slice(&args));
    batch->phase = EXCHANGING;
    buffer_close(&args);
}

/* Without an answer, a report and a take with the same lease repeat the exchange. */
static void end_exchange(struct workers *workers, struct batch *batch)
{
    const struct replica_world_reply reply = batch->call.sent
                                                 ? replica_world_reply(workers->world, batch->call.request)
                                                 : (struct replica_world_reply){0};
    struct pack_reader answers;
    batch->call.sent = false;
    if (reply.ok && !batch->repeats) {
        CHECK_EQ(packed_list(reply.value, &answers), 2);
        (void)pack_own_next(&answers);
        begin_running(workers, batch, pack_own_next(&answers));
    } else {
        batch->phase = REPORTING;
        begin_take(workers, batch->kind, batch);
    }
}

static void run_attempts(struct workers *workers, struct batch *batch)
{
    const struct task_kind *kind = &workers->ledger.kinds[batch->kind];
    char name[VM_NAME_MAX];
    struct pack_reader tasks;
    const uint32_t count = packed_list(pack_own_field(buffer_slice(&batch->tasks), "tasks"), &tasks);
    buffer_clear(&batch->args);
    pack_array(&batch->args, 1);
    pack_array(&batch->args, count);
    for (uint32_t i = 0; i < count && !(batch->dies && prng_below(&workers->prng, 2) == 0); i++)
        attempt(workers, kind, pack_own_next(&tasks), &batch->args);
    batch->phase = batch->dies ? GONE : REPORTING;
    if (!batch->dies && misbehaves(workers, 15)) /* a copy that arrives before `done` has run */
        (void)send(workers, task_call_name(kind, "report", name), buffer_slice(&batch->args));
    if (!batch->dies && runtime_has(workers->ledger.service->runtime, RULE_WORK_CONTROLLED) &&
        prng_below(&workers->prng, 2) == 0)
        begin_exchange(workers, batch);
}

static void renew(struct workers *workers, struct batch *batch)
{
    char name[VM_NAME_MAX];
    buffer_clear(&batch->args);
    pack_array(&batch->args, 1);
    pack_array(&batch->args, 1);
    pack_name(&batch->args, batch->lease);
    (void)send(workers, task_call_name(&workers->ledger.kinds[batch->kind], "renew", name),
               buffer_slice(&batch->args));
    batch->renew_at = workers->now + packed_field_u64(buffer_slice(&batch->tasks), "lease_ms") / 3;
}

static void step_batch(struct workers *workers, struct batch *batch)
{
    const bool is_due = workers->now >= batch->act_at || workers->round >= FAULTY_ROUNDS;
    if (batch->phase == RUNNING && workers->ledger.kinds[batch->kind].has_progress &&
        (is_due || workers->now >= batch->progress_at))
        send_progress(workers, batch);
    if (batch->phase == TAKING) {
        const struct slice answer = insist(workers, batch, "take");
        if (answer.size == 0)
            return;
        workers->listeners[batch->kind].taking = false;
        begin_running(workers, batch, answer);
    } else if (batch->phase == EXCHANGING && !is_waiting(workers, batch->call)) {
        end_exchange(workers, batch);
    } else if (batch->phase == RUNNING && is_due) {
        run_attempts(workers, batch);
    } else if (batch->phase == RUNNING && workers->now >= batch->renew_at) {
        renew(workers, batch);
    } else if (batch->phase == REPORTING && is_due && insist(workers, batch, "report").size > 0) {
        batch->phase = batch->repeats ? REPORTING : GONE;
        batch->repeats = false;
        batch->act_at = workers->now + prng_below(&workers->prng, (uint64_t)1 << prng_below(&workers->prng, 14));
    }
}

/* Follows `ready`. Only its answers and takes that found tasks cause a take, so a missed wakeup leaves a task open. */
static void step_listener(struct workers *workers, size_t kind)
{
    struct listener *listener = &workers->listeners[kind];
    struct replica_world_follower seen;
    MEM_RESERVE(workers->batches, workers->batches_capacity, workers->batches_count + 1);
    if (listener->wants && !listener->taking)
        begin_take(workers, kind, NULL);
    if (is_waiting(workers, listener->call))
        return;
    if (listener->call.sent && replica_world_follower(workers->world, listener->call.request, &seen) &&
        !seen.gone && !seen.ended) {
        struct pack_reader reader = pack_reader_make(seen.value);
        uint64_t serial = 0;
        if (seen.answers != listener->answers)
            listener->wants = seen.ok && pack_read_u64(&reader, &serial) == STATUS_OK;
        listener->answers = seen.answers;
        return;
    }
    struct buffer args = {0};
    char name[VM_NAME_MAX];
    pack_array(&args, 2);
    pack_name(&args, task_call_name(&workers->ledger.kinds[kind], "ready", name));
    pack_array(&args, 0);
    listener->call = send(workers, "tidelock.live", buffer_slice(&args));
    listener->answers = 0;
    buffer_close(&args);
}

/* --- flows ---------------------------------------------------------------------------------------------------- */

/* Returns a node's first page of the flows in this state, which `out` holds. An empty `flow` selects all names. */
static struct slice list_flows(const struct workers *workers, uint32_t node, struct slice mount, const char *state,
                               struct slice flow, struct buffer *out)
{
    struct buffer args = {0};
    char name[VM_NAME_MAX];
    snprintf(name, sizeof name, "%.*s.tasks.list", (int)mount.size, (const char *)mount.data);
    pack_array(&args, flow.size > 0 ? 3 : 2);
    pack_boolean(&args, true);
    pack_name(&args, state);
    if (flow.size > 0)
        pack_text(&args, flow);
    const bool ok = replica_world_peek(workers->world, node, slice_text(name), buffer_slice(&args), out);
    buffer_close(&args);
    return ok ? pack_own_field(buffer_slice(out), "rows") : (struct slice){0};
}

/* Plays an operator who cancels some of the open flows that declare `cancel`. */
static void cancel_flows(struct workers *workers)
{
    const uint32_t leader = replica_world_leader(workers->world);
    struct pack_reader names = pack_reader_make(buffer_slice(&workers->cancellable)), rows;
    struct slice mount, flow;
    while (leader != REPLICA_WORLD_NOBODY && pack_read_text(&names, &mount) == STATUS_OK &&
           pack_read_text(&names, &flow) == STATUS_OK) {
        struct buffer page = {0}, args = {0};
        char name[VM_NAME_MAX];
        snprintf(name, sizeof name, "%.*s.tasks.cancel", (int)mount.size, (const char *)mount.data);
        for (uint32_t i = packed_list(list_flows(workers, leader, mount, "open", flow, &page), &rows); i > 0; i--) {
            const struct slice id = pack_own_field(pack_own_next(&rows), "id");
            buffer_clear(&args);
            pack_array(&args, 1);
            buffer_append(&args, id.data, id.size);
            if (prng_below(&workers->prng, 8) == 0)
                (void)send(workers, name, buffer_slice(&args));
        }
        buffer_close(&page);
        buffer_close(&args);
        workers->cancel_at = workers->now + prng_below(&workers->prng, CANCEL_MS_MOST);
    }
}

/* Saves the flows that have ended with unhandled signals, because they expire when the clocks jump. */
static void sample_unhandled(const struct workers *workers, uint32_t node)
{
    struct pack_reader mounts = pack_reader_make(buffer_slice(&workers->mounts));
    struct service *service = workers->ledger.service;
    struct slice mount;
    while (pack_read_text(&mounts, &mount) == STATUS_OK) {
        struct buffer page = {0};
        const struct slice rows = list_flows(workers, node, mount, "unhandled", (struct slice){0}, &page);
        buffer_append(&service->unhandled_samples, rows.data, rows.size);
        service->unhandled_samples_count += rows.size > 0;
        buffer_close(&page);
    }
}

/* --- the rounds after the faults ------------------------------------------------------------------------------ */

static const uint8_t no_args[] = {0x90};

static bool has_open_work(const struct workers *workers, uint32_t node)
{
    static const char *const open[] = {"ready", "delayed", "running", "finishing"};
    struct pack_reader mounts = pack_reader_make(buffer_slice(&workers->mounts));
    struct slice mount;
    uint64_t count = 0;
    while (pack_read_text(&mounts, &mount) == STATUS_OK) {
        struct buffer counts = {0};
        char name[VM_NAME_MAX];
        snprintf(name, sizeof name, "%.*s.tasks.counts", (int)mount.size, (const char *)mount.data);
        count += !replica_world_peek(workers->world, node, slice_text(name), slice_make(no_args, 1), &counts);
        count += packed_field_u64(pack_own_field(buffer_slice(&counts), "flows"), "open");
        for (size_t i = 0; i < workers->ledger.kinds_count; i++) {
            const struct slice states =
                pack_own_field(pack_own_field(buffer_slice(&counts), "tasks"), workers->ledger.kinds[i].name);
            for (size_t k = 0; k < sizeof open / sizeof *open; k++)
                count += packed_field_u64(states, open[k]);
        }
        buffer_close(&counts);
    }
    return count > 0;
}

static bool lags_behind_clocks(const struct workers *workers, uint32_t leader)
{
    struct buffer status = {0};
    struct pack_item offset;
    replica_world_pack_status(workers->world, leader, &status);
    struct pack_reader reader = pack_reader_make(pack_own_field(buffer_slice(&status), "clock_offset_ms"));
    CHECK(pack_read(&reader, &offset) == STATUS_OK);
    buffer_close(&status);
    return offset.integer < -CLOCK_LAG_MS;
}

/* Returns false after the last round. sync_time is sent only if it moves cluster time forward, which services may rely on. */
static bool step_round(struct workers *workers, bool busy)
{
    const uint32_t leader = replica_world_leader(workers->world);
    struct replica_world_status status;
    if (workers->round_at == 0)
        workers->round_at = workers->now;
    if (leader == REPLICA_WORLD_NOBODY || is_waiting(workers, workers->sync) ||
        workers->now < workers->round_at + (busy ? ROUND_MS_MOST : ROUND_MS_LEAST))
        return true;
    if (workers->round > 0 && lags_behind_clocks(workers, leader)) {
        workers->sync = send(workers, "tidelock.sync_time", slice_make(no_args, 1));
        workers->round_at = workers->now;
        return true;
    }
    sample_unhandled(workers, leader);
    if (workers->round == ROUNDS || !has_open_work(workers, leader))
        return false;
    const uint64_t jump_ms = UINT64_C(1000) << workers->round++;
    replica_world_status(workers->world, leader, &status);
    for (uint32_t i = 0; i < workers->nodes; i++)
        replica_world_skew(
            workers->world, i,
            (int64_t)(status.stamp_ms + jump_ms - SERVICE_CLOCK_START_MS - replica_world_now(workers->world)));
    workers->jumped += jump_ms;
    workers->round_at = workers->now + jump_ms;
    return true;
}

bool workers_step(struct workers *workers, struct replica_world *world, uint32_t nodes, bool healed)
{
    size_t kept = 0;
    bool busy = false;
    workers->world = world;
    workers->nodes = nodes;
    workers->now = replica_world_now(world) + workers->jumped;
    for (size_t kind = 0; kind < workers->ledger.kinds_count; kind++)
        step_listener(workers, kind);
    for (size_t i = 0; i < workers->batches_count; i++) {
        MEM_RESERVE(workers->batches, workers->batches_capacity, workers->batches_count + 1);
        struct batch *batch = &workers->batches[i];
        step_batch(workers, batch);
        busy = busy || batch->call.sent;
        if (batch->phase != GONE) {
            workers->batches[kept++] = *batch;
            continue;
        }
        buffer_close(&batch->args);
        buffer_close(&batch->tasks);
    }
    workers->batches_count = kept;
    if (!healed && workers->now >= workers->cancel_at)
        cancel_flows(workers);
    return !healed || step_round(workers, busy);
}
