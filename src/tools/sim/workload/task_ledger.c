/* tools/sim/workload/task_ledger.c - see tools/sim/workload/task_ledger.h. */
#include "tools/sim/workload/task_ledger.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "tools/sim/workload/service_private.h"

uint32_t packed_list(struct slice list, struct pack_reader *reader)
{
    uint32_t count = 0;
    *reader = pack_reader_make(list);
    return pack_read_array(reader, &count) == STATUS_OK ? count : 0;
}

uint64_t packed_field_u64(struct slice map, const char *name)
{
    const struct slice field = pack_own_field(map, name);
    uint64_t value = 0;
    if (field.size == 0)
        return 0;
    struct pack_reader reader = pack_reader_make(field);
    return pack_read_u64(&reader, &value) == STATUS_OK ? value : 0;
}

bool packed_is_true(struct slice value)
{
    struct pack_reader reader = pack_reader_make(value);
    bool truth = false;
    return value.size > 0 && pack_read_boolean(&reader, &truth) == STATUS_OK && truth;
}

/* What the log has shown of a task. */
struct task_record {
    uint64_t identity[2]; /* the place of its kind, and its id */
    uint64_t key_hash, lease_hash;
    uint64_t attempts;
    uint64_t progress;     /* the number of the last report of this attempt that counted */
    uint64_t finishing_at; /* the last entry after which it waited for `done`; 0: none */
    bool is_unknown;       /* it was shown so just before its last report */
    bool has_result;
};

static void blame(const struct task_ledger *ledger, const struct task_record *record, const char *what)
{
    const struct task_kind *kind = &ledger->kinds[record->identity[0]];
    service_wrong(ledger->service, "task %" PRIu64 " of %s.%s %s", record->identity[1], kind->mount, kind->name,
                  what);
}

static void save(struct task_ledger *ledger, const struct task_record *record)
{
    (void)tree_put(ledger->tasks, slice_make(record->identity, sizeof record->identity),
                   slice_make(record, sizeof *record));
}

/* Returns the record of a task, which is a map with `id` and `key`, and checks the key. */
static struct task_record load(struct task_ledger *ledger, size_t kind, struct slice task)
{
    const struct slice key = pack_own_field(task, "key");
    const uint64_t key_hash = hash64(key.data, key.size);
    struct task_record record = {.identity = {kind, packed_field_u64(task, "id")}, .key_hash = key_hash};
    struct slice found;
    if (tree_get(ledger->tasks, slice_make(record.identity, sizeof record.identity), &found))
        memcpy(&record, found.data, sizeof record);
    const struct slice identity = slice_make(record.identity, sizeof record.identity);
    if (record.key_hash != key_hash)
        blame(ledger, &record, "has had two keys");
    if (!tree_get(ledger->owners, key, &found))
        (void)tree_put(ledger->owners, key, identity);
    else if (!slice_equal(found, identity))
        blame(ledger, &record, "has the key of another task");
    return record;
}

/* True if `done` ran before the entry that the ledger is following. */
static bool was_done(const struct task_ledger *ledger, const struct task_record *record)
{
    return record->finishing_at != 0 && record->finishing_at + 1 < ledger->entries;
}

/* Calls `each` for the tasks of a kind that MOUNT.tasks.list has in this state. */
static void each_listed(struct task_ledger *ledger, struct machine *machine, size_t kind, const char *state,
                        void (*each)(struct task_ledger *ledger, size_t kind, struct slice row,
                                     const void *context),
                        const void *context)
{
    const struct task_kind *of = &ledger->kinds[kind];
    struct machine_results results = {0};
    struct buffer args = {0};
    struct slice page = {0};
    char name[VM_NAME_MAX];
    snprintf(name, sizeof name, "%s.tasks.list", of->mount);
    machine_ask_for(machine, (struct slice){0});
    do {
        struct pack_reader rows;
        buffer_clear(&args);
        pack_array(&args, page.size > 0 ? 4 : 3);
        pack_boolean(&args, false);
        pack_name(&args, state);
        pack_name(&args, of->name);
        buffer_append(&args, page.data, page.size);
        results.count = results.bytes.size = 0;
        machine_query(machine, slice_text(name), buffer_slice(&args), 0, &results);
        const struct slice answer = buffer_slice(&results.bytes);
        for (uint32_t i = results.list[0].ok ? packed_list(pack_own_field(answer, "rows"), &rows) : 0; i > 0; i--)
            each(ledger, kind, pack_own_next(&rows), context);
        page = pack_own_field(answer, "next");
    } while (page.size > 0);
    buffer_close(&args);
    buffer_close(&results.bytes);
    mem_free(results.list);
}

/* True if the answer or the error of MOUNT.tasks.show has this string in `field`. Also checks the key that it shows. */
static bool shows(struct task_ledger *ledger, struct machine *machine, const struct task_record *record,
                  uint64_t now_ms, const char *field, const char *wanted)
{
    struct machine_results results = {0};
    struct buffer args = {0};
    struct slice text;
    char name[VM_NAME_MAX];
    snprintf(name, sizeof name, "%s.tasks.show", ledger->kinds[record->identity[0]].mount);
    pack_array(&args, 1);
    pack_u64(&args, record->identity[1]);
    machine_ask_for(machine, (struct slice){0});
    machine_query(machine, slice_text(name), buffer_slice(&args), now_ms, &results);
    if (results.list[0].ok)
        (void)load(ledger, record->identity[0], buffer_slice(&results.bytes));
    struct pack_reader reader = pack_reader_make(pack_own_field(buffer_slice(&results.bytes), field));
    const bool found = pack_read_text(&reader, &text) == STATUS_OK && slice_equal(text, slice_text(wanted));
    buffer_close(&args);
    buffer_close(&results.bytes);
    mem_free(results.list);
    return found;
}

static void follow_take(struct task_ledger *ledger, size_t kind, struct slice lease, struct slice answer)
{
    const uint64_t lease_hash = hash64(lease.data, lease.size);
    struct pack_reader tasks;
    for (uint32_t i = packed_list(pack_own_field(answer, "tasks"), &tasks); i > 0; i--) {
        const struct slice task = pack_own_next(&tasks);
        struct task_record record = load(ledger, kind, task);
        if (record.lease_hash != lease_hash || record.attempts != packed_field_u64(task, "attempt")) {
            record.attempts++;
            record.progress = 0;
            ledger->kinds[kind].taken_ms = ledger->now_ms;
        }
        record.lease_hash = lease_hash;
        if (record.attempts > ledger->kinds[kind].tries)
            blame(ledger, &record, "has had more attempts than `tries` allows");
        if (record.has_result || record.finishing_at != 0)
            blame(ledger, &record, "was given to a worker after its end");
        save(ledger, &record);
    }
}

/* Records that `done` has run within an exchange, if the task of its only outcome is gone. */
static void note_done_within(struct task_ledger *ledger, struct machine *machine, size_t kind, struct slice item)
{
    struct task_record record = load(ledger, kind, item);
    struct slice result;
    const bool is_gone = shows(ledger, machine, &record, 0, "code", "NOT_FOUND");
    if (!is_gone && !shows(ledger, machine, &record, 0, "state", "unknown"))
        return;
    if (is_gone && pack_own_field(item, "error").size > 0 &&
        tree_get(ledger->effects, pack_own_field(item, "key"), &result))
        blame(ledger, &record, "has vanished after an error, but an attempt had an effect");
    char timer[VM_NAME_MAX];
    snprintf(timer, sizeof timer, "_done.%s", ledger->kinds[kind].name);
    if (ledger->kinds[kind].has_done)
        service_timer_runs(ledger->service, slice_text(ledger->kinds[kind].mount), slice_text(timer));
    record.finishing_at = ledger->entries - 1; /* as if it had waited for this entry */
    save(ledger, &record);
}

static void follow_report(struct task_ledger *ledger, struct machine *machine, size_t kind, struct slice list,
                          struct slice answer, bool is_exchange)
{
    struct pack_reader items, answers;
    const uint32_t count = packed_list(list, &items);
    CHECK_EQ(packed_list(answer, &answers), count);
    for (uint32_t i = 0; i < count; i++) {
        const struct slice item = pack_own_next(&items);
        const bool counted = packed_is_true(pack_own_next(&answers));
        if (counted && is_exchange && count == 1)
            note_done_within(ledger, machine, kind, item);
        if (pack_own_field(item, "error").size > 0)
            continue;
        struct task_record record = load(ledger, kind, item);
        if (counted == (record.has_result || was_done(ledger, &record)))
            blame(ledger, &record, counted ? "accepted a result after its end" : "dropped its first result");
        if (counted && ledger->kinds[kind].has_done && record.finishing_at + is_exchange < ledger->entries)
            blame(ledger, &record, "has a result, but does not run its `done`");
        if (record.is_unknown && !shows(ledger, machine, &record, 0, "state", "late"))
            blame(ledger, &record, "dropped a late result");
        record.has_result = record.has_result || counted;
        save(ledger, &record);
    }
}

static void follow_progress(struct task_ledger *ledger, size_t kind, struct slice list, struct slice answer)
{
    struct pack_reader items, answers;
    (void)packed_list(answer, &answers);
    for (uint32_t i = packed_list(list, &items); i > 0; i--) {
        const struct slice item = pack_own_next(&items);
        if (!packed_is_true(pack_own_next(&answers)))
            continue;
        struct task_record record = load(ledger, kind, item);
        const uint64_t number = packed_field_u64(item, "number");
        if (number <= record.progress || packed_field_u64(item, "attempt") != record.attempts ||
            record.finishing_at != 0)
            blame(ledger, &record, "accepted progress that was repeated, older, or of an ended attempt");
        record.progress = number;
        save(ledger, &record);
    }
}

static void check_definite(struct task_ledger *ledger, size_t kind, struct slice row, const void *context)
{
    const struct task_record record = load(ledger, kind, row);
    struct slice result;
    (void)context;
    if (packed_is_true(pack_own_field(pack_own_field(row, "error"), "definite")) &&
        tree_get(ledger->effects, pack_own_field(row, "key"), &result))
        blame(ledger, &record, "ended in a definite error, but an attempt had an effect");
}

static void note_finishing(struct task_ledger *ledger, size_t kind, struct slice row, const void *context)
{
    struct task_record record = load(ledger, kind, row);
    check_definite(ledger, kind, row, context);
    if (was_done(ledger, &record))
        blame(ledger, &record, "runs its `done` a second time");
    record.finishing_at = ledger->entries;
    const struct slice error = pack_own_field(row, "error");
    if (error.size > 0 && !packed_is_true(pack_own_field(error, "definite")))
        buffer_append(&ledger->unsure, record.identity, sizeof record.identity);
    save(ledger, &record);
}

const char *task_call_name(const struct task_kind *kind, const char *verb, char name[VM_NAME_MAX])
{
    snprintf(name, VM_NAME_MAX, "%s.%s.%s", kind->mount, kind->name, verb);
    return name;
}

static bool is_call(const struct task_kind *kind, const char *verb, struct slice name)
{
    char whole[VM_NAME_MAX];
    return slice_equal(name, slice_text(task_call_name(kind, verb, whole)));
}

void task_ledger_prepare(struct task_ledger *ledger, struct machine *machine, struct slice call, uint64_t now_ms)
{
    struct pack_reader reader = pack_reader_make(call), args, items;
    struct slice name;
    ledger->now_ms = now_ms;
    CHECK(pack_read_text(&reader, &name) == STATUS_OK);
    for (size_t kind = 0; kind < ledger->kinds_count; kind++) {
        if (!(is_call(&ledger->kinds[kind], "report", name) || is_call(&ledger->kinds[kind], "exchange", name)) ||
            packed_list(pack_own_next(&reader), &args) == 0)
            continue;
        for (uint32_t i = packed_list(pack_own_next(&args), &items); i > 0; i--) {
            struct task_record record = load(ledger, kind, pack_own_next(&items));
            record.is_unknown =
                record.finishing_at != 0 && shows(ledger, machine, &record, now_ms, "state", "unknown");
            save(ledger, &record);
        }
    }
}

void task_ledger_follow(struct task_ledger *ledger, struct machine *machine, struct slice call, struct slice answer)
{
    struct pack_reader reader = pack_reader_make(call);
    struct pack_reader args = {0};
    struct slice name = {0};
    if (call.size > 0 && pack_read_text(&reader, &name) == STATUS_OK)
        (void)packed_list(pack_own_next(&reader), &args);
    ledger->entries++;
    struct buffer unsure = ledger->unsure;
    ledger->unsure = (struct buffer){0};
    for (size_t kind = 0; kind < ledger->kinds_count; kind++) {
        each_listed(ledger, machine, kind, "finishing", note_finishing, NULL);
        if (is_call(&ledger->kinds[kind], "take", name)) {
            follow_take(ledger, kind, pack_own_next(&args), answer);
        } else if (is_call(&ledger->kinds[kind], "report", name)) {
            follow_report(ledger, machine, kind, pack_own_next(&args), answer, false);
        } else if (is_call(&ledger->kinds[kind], "progress", name)) {
            follow_progress(ledger, kind, pack_own_next(&args), answer);
        } else if (is_call(&ledger->kinds[kind], "exchange", name) && packed_list(answer, &reader) == 2) {
            follow_report(ledger, machine, kind, pack_own_next(&args), pack_own_next(&reader), true);
            follow_take(ledger, kind, pack_own_next(&args), pack_own_next(&reader));
        }
    }
    struct task_record record;
    for (size_t at = 0; at < unsure.size; at += sizeof record.identity) {
        struct slice found;
        CHECK(tree_get(ledger->tasks, slice_make(unsure.data + at, sizeof record.identity), &found));
        memcpy(&record, found.data, sizeof record);
        if (!record.has_result && shows(ledger, machine, &record, 0, "code", "NOT_FOUND"))
            blame(ledger, &record, "has vanished with an unknown outcome");
    }
    buffer_close(&unsure);
}

/* A task with `waits_for` is behind one that has lost its leases, and a limit may hold that one back. */
static void check_moved(struct task_ledger *ledger, size_t kind, struct slice row, const void *since_ms)
{
    const struct task_record record = load(ledger, kind, row);
    if (packed_field_u64(row, "since") < *(const uint64_t *)since_ms &&
        !(ledger->kinds[kind].is_limited && packed_field_u64(row, "waits_for") > 0))
        blame(ledger, &record, "is still open, long after the faults have ended");
}

/* A limited backlog may still be draining, so its tasks are not stuck while attempts begin. */
static void check_ready(struct task_ledger *ledger, size_t kind, struct slice row, const void *since_ms)
{
    if (pack_own_field(row, "waits").size > 0 || ledger->kinds[kind].taken_ms >= *(const uint64_t *)since_ms)
        ledger->kinds[kind].is_limited = true;
    else
        check_moved(ledger, kind, row, since_ms);
}

void task_ledger_close(struct task_ledger *ledger, struct machine *machine, uint64_t stuck_ms)
{
    static const char *const open[] = {"delayed", "running", "finishing"};
    struct machine_status status;
    machine_get_status(machine, &status);
    const uint64_t since_ms = status.now_ms - stuck_ms;
    for (size_t kind = 0; kind < ledger->kinds_count; kind++) {
        each_listed(ledger, machine, kind, "failed", check_definite, NULL);
        each_listed(ledger, machine, kind, "ready", check_ready, &since_ms);
        for (size_t i = 0; i < sizeof open / sizeof *open; i++)
            each_listed(ledger, machine, kind, open[i], check_moved, &since_ms);
    }
}
