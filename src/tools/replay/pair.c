/* tools/replay/pair.c - applies a log to two machines, and gives the other one the entries that its state needs. See
 * tools/replay/pair.h. */
#include "tools/replay/pair.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "machine/apply/due.h"
#include "machine/apply/session.h"
#include "machine/code/waiting.h"
#include "tools/replay/pair_private.h"
#include "tools/replay/stored_rows.h"
#include "wire/error.h"
#include "wire/pack.h"

/* One call of pair_apply ends after so many entries and steps, units of budgets, or bytes of differences. */
enum { TURN_STEPS = 4096, TURN_UNITS = 20 * 1000 * 1000, TURN_BYTES = 1024 * 1024 };

/* Own steps number their parts from multiples of this, so each draws random numbers that no entry of the log draws. */
static const uint64_t own_parts = (uint64_t)1 << 20;

struct pair *pair_new(struct machine *real, bool shadow)
{
    struct pair *pair = mem_zalloc(1, sizeof *pair);
    pair->shadow = shadow;
    pair->touched = tree_new();
    pair->tally = tree_new();
    pair->since = tree_new();
    pair->caught = tree_new();
    pair_side_watch(&pair->sides[REAL], real);
    return pair;
}

void pair_free(struct pair *pair)
{
    pair_walk_close(&pair->walk);
    for (int side = REAL; side < SIDES; side++) {
        pair_side_close(&pair->sides[side]);
        buffer_close(&pair->read[side]);
    }
    tree_free(pair->touched);
    tree_free(pair->tally);
    tree_free(pair->since);
    tree_free(pair->caught);
    buffer_close(&pair->bundle);
    buffer_close(&pair->without_session);
    buffer_close(&pair->findings);
    buffer_close(&pair->timer_ids);
    buffer_close(&pair->record);
    buffer_close(&pair->why);
    mem_free(pair->costs);
    mem_free(pair->timers);
    mem_free(pair);
}

void pair_join(struct pair *pair, struct machine *other)
{
    pair_side_watch(&pair->sides[REAL], pair->sides[REAL].machine); /* it has no marks from here on */
    pair_side_watch(&pair->sides[OTHER], other);
    pair->placed = false;
    if (!pair->shadow)
        return;
    pair_take_over_timers(pair);
    for (int side = REAL; side < SIDES; side++)
        vm_tell_caught(pair->sides[side].machine->vm, pair_note_caught, pair);
}

void pair_replace_real(struct pair *pair, struct machine *real)
{
    pair_side_watch(&pair->sides[REAL], real);
    pair_side_watch(&pair->sides[OTHER], NULL);
}

void pair_try_code(struct pair *pair, struct slice bundle)
{
    buffer_clear(&pair->bundle);
    buffer_append(&pair->bundle, bundle.data, bundle.size);
}

bool pair_has_code(const struct pair *pair)
{
    return pair->placed;
}

void pair_leave_out(struct pair *pair, raft_index index)
{
    pair->without = index;
}

struct slice pair_why(const struct pair *pair)
{
    return buffer_slice(&pair->why);
}

const struct pair_cost *pair_cost(const struct pair *pair, size_t at)
{
    return at < pair->costs_count ? &pair->costs[at] : NULL;
}

struct pair_counts pair_counts(const struct pair *pair)
{
    return pair->counts;
}

/* --- telling ---------------------------------------------------------------------------------------------------------- */

static bool is_request(const struct entry *entry)
{
    return entry->kind == ENTRY_COMMAND || entry->kind == ENTRY_BATCH || entry->kind == ENTRY_IMPORT;
}

/* Returns the name of a command; else a word for the kind of the entry. */
static struct slice name_of(const struct entry *entry)
{
    struct pack_reader reader = pack_reader_make(entry->payload);
    struct slice name;
    if (entry->kind == ENTRY_COMMAND && pack_read_text(&reader, &name) == STATUS_OK && name.size < VM_NAME_MAX)
        return name;
    return slice_text(entry_kind_name(entry->kind));
}

static struct pair_value answer_of(const struct pair_side *side)
{
    if (side->results.count == 0)
        return (struct pair_value){0};
    return (struct pair_value){
        .there = true, .failed = !side->results.list[0].ok, .bytes = buffer_slice(&side->results.bytes)};
}

static struct pair_cost *cost_of(struct pair *pair, struct slice name)
{
    for (size_t i = 0; i < pair->costs_count; i++)
        if (slice_equal(slice_text(pair->costs[i].name), name))
            return &pair->costs[i];
    if (pair->costs_count > PAIR_NAMES_MAX)
        return &pair->costs[PAIR_NAMES_MAX];
    if (pair->costs_count == PAIR_NAMES_MAX)
        name = slice_text("(others)");
    MEM_RESERVE(pair->costs, pair->costs_capacity, pair->costs_count + 1);
    struct pair_cost *cost = &pair->costs[pair->costs_count++];
    *cost = (struct pair_cost){0};
    snprintf(cost->name, sizeof cost->name, "%.*s", (int)name.size, (const char *)name.data);
    return cost;
}

static void add_cost(struct pair *pair, struct slice name, bool alike)
{
    struct pair_cost *cost = cost_of(pair, name);
    cost->calls++;
    cost->alike += alike;
    for (int side = REAL; side < SIDES && alike; side++) {
        const uint64_t spent = pair->sides[side].spent;
        cost->sum[side] += spent;
        cost->most[side] = spent > cost->most[side] ? spent : cost->most[side];
    }
}

/* Both are values, or both are errors. */
static bool same_answer(const struct pair *pair, const struct pair_value answers[SIDES])
{
    const struct slice was = answers[REAL].bytes;
    const struct slice with = answers[OTHER].bytes;
    if (!pair->shadow)
        return slice_equal(was, with);
    return answers[REAL].failed ? pair_same_error(pair, was, with) : pair_same_value(pair, was, with);
}

static void judge_answer(struct pair *pair, const struct entry *entry)
{
    const struct pair_value answers[SIDES] = {answer_of(&pair->sides[REAL]), answer_of(&pair->sides[OTHER])};
    const bool alike = answers[REAL].failed == answers[OTHER].failed;
    pair->counts.commands++;
    if (!alike || !same_answer(pair, answers))
        (void)pair_find(pair, "answer", answers);
    if (pair->shadow)
        add_cost(pair, name_of(entry), alike);
}

/* Compares what both machines did, and tells it if it differs. `asked`: both ran this command or batch. `own`: it is a step
 * of the other machine alone. */
static void judge(struct pair *pair, const struct entry *entry, bool asked, bool own, struct buffer *out)
{
    bool follows = false;
    buffer_clear(&pair->findings);
    pair->findings_count = 0;
    if (asked)
        judge_answer(pair, entry);
    else if (pair->shadow && entry->kind == ENTRY_DUE && !own)
        add_cost(pair, slice_text("timers and expiries"), true);
    if (pair->shadow)
        follows = pair_judge(pair);
    else
        pair_note_rows(pair, entry->index);
    if (pair->findings_count == 0)
        return;
    const uint64_t told = pair->findings_count < PAIR_FINDINGS_MAX ? pair->findings_count : PAIR_FINDINGS_MAX;
    const char *part = pair_differing_part(pair);
    const struct pack_fields fields = pack_fields(out);
    pack_put_boolean(fields, "consequence", follows);
    pack_array(pack_put(fields, "findings"), (uint32_t)told);
    buffer_append(out, pair->findings.data, pair->findings.size);
    pack_put_u64(fields, "index", entry->index);
    pack_put_string(fields, "kind", entry_kind_name(entry->kind));
    pack_put_u64(fields, "more", pair->findings_count - told);
    pack_put_text(fields, "name", part != NULL ? slice_text(part) : name_of(entry));
    pack_put_boolean(fields, "own", own);
    pack_bin(pack_put(fields, "payload"), entry->payload);
}

static enum pair_stop say_parked(struct pair *pair, int side)
{
    const struct machine *machine = pair->sides[side].machine;
    buffer_append_text(&pair->why, machine->parked_why[0] != 0 ? machine->parked_why : vm_why(machine->vm));
    return side == REAL ? PAIR_REAL_PARKED : PAIR_OTHER_PARKED;
}

/* --- steps of the other machine alone --------------------------------------------------------------------------------- */

/* Whether a migration is in progress, or a version waits for its indexes. */
static bool is_deploying(const struct machine *machine)
{
    return machine->migration.mount[0] != 0 || machine->waiting.mount[0] != 0;
}

/* Returns when an entry DUE has something to do; DEADLINE_NEVER: never. */
static uint64_t first_due(const struct machine *machine)
{
    struct deadline due;
    const bool waits = machine->migration.mount[0] == 0 && deadline_first_of_all(machine->tree, &due);
    return waits ? due.deadline_ms : DEADLINE_NEVER;
}

/* Finds the entry that the other machine's leader would make before `next`, and that the log does not have. `next` may be
 * NULL. False: there is none. */
static bool find_own_step(const struct pair *pair, const struct entry *next, struct entry *step)
{
    const struct machine *real = pair->sides[REAL].machine;
    const struct machine *other = pair->sides[OTHER].machine;
    *step = (struct entry){
        .index = other->applied, .term = other->term, .stamp_ms = other->now_ms, .kind = ENTRY_MIGRATE};
    if (!is_deploying(real) && !real->sweep.waits && (is_deploying(other) || other->sweep.waits))
        return true;
    if (next == NULL || next->term != other->term)
        return false; /* before a new term nobody leads, for a time that the log does not tell */
    const uint64_t due_ms = first_due(other);
    if (due_ms > next->stamp_ms || due_ms >= first_due(real))
        return false; /* the log has an entry DUE in time */
    step->kind = ENTRY_DUE;
    step->stamp_ms = due_ms > step->stamp_ms ? due_ms : step->stamp_ms;
    if (step->stamp_ms <=
        pair->due_ms) /* an entry takes some time: so a timer that arms itself lets the log go on */
        step->stamp_ms = pair->due_ms + 1;
    return step->stamp_ms <= next->stamp_ms;
}

static enum pair_stop take_own_step(struct pair *pair, struct entry *step, struct buffer *out)
{
    struct pair_side *side = &pair->sides[OTHER];
    struct machine *machine = side->machine;
    const uint64_t spent = vm_spent(machine->vm);
    pair_side_begin(&pair->sides[REAL]);
    pair_side_begin(side);
    pair_offer_timer_ids(pair); /* there are none */
    buffer_clear(&pair->record);
    if (step->kind == ENTRY_MIGRATE)
        pack_text(&pair->record, slice_text(machine->migration.mount));
    else
        pair->due_ms = step->stamp_ms;
    step->payload = buffer_slice(&pair->record);
    buffer_clear(&machine->result);
    vm_events_clear(machine->vm);
    machine->entry = step;
    machine->now_ms = step->stamp_ms;
    machine->parts = ++pair->counts.own_steps * own_parts;
    const enum vm_outcome outcome = step->kind == ENTRY_DUE ? machine_apply_due(machine, false)
                                                            : deploy_go_on(machine, step, false, &machine->result);
    if (outcome == VM_PARK || waiting_follow(machine, step) != VM_OK) {
        tree_rollback(machine->tree, 0);
        return say_parked(pair, OTHER);
    }
    machine->entry_ends(side);
    tree_commit(machine->tree);
    buffer_append(&side->results.events, vm_events(machine->vm).data, vm_events(machine->vm).size);
    side->spent = vm_spent(machine->vm) - spent;
    if (step->kind == ENTRY_MIGRATE && !pair->shadow)
        named_maps_load(&side->maps, machine);
    judge(pair, step, false, true, out);
    return PAIR_MORE;
}

/* --- what the other machine gets in place of an entry ----------------------------------------------------------------- */

static struct slice tried_mount(const struct pair *pair)
{
    struct slice mount = {0};
    if (pair->bundle.size > 0)
        CHECK(bundle_mount(buffer_slice(&pair->bundle), &mount) == STATUS_OK);
    return mount;
}

/* Whether this request is the one to be left out, or repeats it. */
static bool is_left_out(struct pair *pair, const struct entry *entry)
{
    struct pack_reader reader = pack_reader_make(entry->payload);
    struct session_ticket ticket = {0};
    if (entry->index != pair->without && pair->without_session.size == 0)
        return false;
    if ((entry->kind == ENTRY_COMMAND && pack_skip(&reader, PACK_SKIP_DEPTH, NULL) != STATUS_OK) ||
        pack_skip(&reader, PACK_SKIP_DEPTH, NULL) != STATUS_OK || !session_read_ticket(pack_rest(&reader), &ticket))
        return entry->index == pair->without;
    if (entry->index != pair->without)
        return ticket.seq == pair->without_seq && slice_equal(ticket.session, buffer_slice(&pair->without_session));
    buffer_append(&pair->without_session, ticket.session.data, ticket.session.size);
    pair->without_seq = ticket.seq;
    return true;
}

/* Whether the real machine refused a request because it was migrating. The log has that request again later. */
static bool was_busy(const struct pair_side *real)
{
    const struct pair_value answer = answer_of(real);
    struct slice code = {0}, message = {0}, data = {0};
    return answer.failed && is_deploying(real->machine) &&
           error_unpack(answer.bytes, &code, &message, &data) == STATUS_OK &&
           slice_equal(code, slice_text(error_row(ERROR_BUSY)->name));
}

/* Changes a DEPLOY of the tried mount. The tried code stays through deploys; an undeploy removes it, and the next deploy
 * brings it back. Returns whether it changed the entry. */
static bool replace_deploy(struct pair *pair, struct entry *entry, struct buffer *payload)
{
    const struct slice mount = tried_mount(pair);
    const bool has = mount.size > 0 && machine_has_code(pair->sides[OTHER].machine, mount);
    char hash[HASH128_TEXT_BYTES];
    struct deploy asked;
    if (mount.size == 0 || (has && !pair->placed) || deploy_read(entry->payload, &asked) != NULL ||
        !slice_equal(asked.mount, mount))
        return false;
    if (answer_of(&pair->sides[REAL]).failed || asked.verb != (has ? DEPLOY_REMOVE : DEPLOY_PUT)) {
        entry->kind = ENTRY_NOOP;
        return true;
    }
    hash128_text(bundle_hash(buffer_slice(&pair->bundle)), hash);
    const struct deploy deploy = {.kind = BUNDLE_MACHINE,
                                  .mount = mount,
                                  .expect = slice_text(has ? hash : ""),
                                  .any_version = true,
                                  .bundle = has ? (struct slice){0} : buffer_slice(&pair->bundle)};
    deploy_pack(&deploy, has, payload);
    return true;
}

/* Returns the record that the other machine applies. *asked: it is the log's own command or batch. */
static struct slice record_for_other(struct pair *pair, const struct entry *entry, struct slice record, bool *asked)
{
    struct entry instead = *entry;
    struct buffer payload = {0};
    const bool left_out = is_request(entry) && is_left_out(pair, entry);
    pair->counts.left_out += left_out;
    *asked = is_request(entry) && !left_out && !was_busy(&pair->sides[REAL]);
    if ((is_request(entry) && !*asked) || (entry->kind == ENTRY_DEPLOY && pair->shadow))
        instead.kind = ENTRY_NOOP;
    else if (entry->kind != ENTRY_DEPLOY || !replace_deploy(pair, &instead, &payload))
        return record;
    instead.payload = buffer_slice(&payload);
    buffer_clear(&pair->record);
    entry_encode(&pair->record, &instead, 0);
    buffer_close(&payload);
    return buffer_slice(&pair->record);
}

/* --- entries ---------------------------------------------------------------------------------------------------------- */

/* False: the machine parked. */
static bool apply_to(struct pair *pair, int which, const struct entry *entry, struct slice record)
{
    struct pair_side *side = &pair->sides[which];
    const uint64_t spent = vm_spent(side->machine->vm);
    pair_side_begin(side);
    if (machine_apply(side->machine, record, true, &side->results) != entry->index)
        return false;
    side->spent = vm_spent(side->machine->vm) - spent;
    if (!pair->shadow &&
        (entry->kind == ENTRY_BUNDLE || entry->kind == ENTRY_DEPLOY || entry->kind == ENTRY_MIGRATE))
        named_maps_load(&side->maps, side->machine);
    return true;
}

static enum pair_stop apply_entry(struct pair *pair, const struct entry *entry, struct slice record,
                                  struct buffer *out)
{
    const struct machine *real = pair->sides[REAL].machine;
    const uint64_t catalog_version = real->catalog_version;
    bool asked = false;
    if (!apply_to(pair, REAL, entry, record))
        return say_parked(pair, REAL);
    const bool brings_code = entry->kind == ENTRY_DEPLOY || entry->kind == ENTRY_BUNDLE;
    if (pair->shadow && brings_code && (real->catalog_version != catalog_version || is_deploying(real)))
        pair_side_watch(&pair->sides[OTHER], NULL);
    if (pair->sides[OTHER].machine == NULL) {
        pair->counts.alone += entry->kind == ENTRY_DUE || (is_request(entry) && !was_busy(&pair->sides[REAL]));
        return PAIR_MORE;
    }
    if (pair->shadow)
        pair_offer_timer_ids(pair);
    if (!apply_to(pair, OTHER, entry, record_for_other(pair, entry, record, &asked)))
        return say_parked(pair, OTHER);
    judge(pair, entry, asked, false, out);
    return PAIR_MORE;
}

/* Puts the tried code in force, if its time has come. False: it was refused. */
static bool place_code(struct pair *pair)
{
    struct pair_side *side = &pair->sides[OTHER];
    if (pair->placed || pair->bundle.size == 0 || !machine_has_code(side->machine, tried_mount(pair)) ||
        is_deploying(side->machine))
        return true;
    pair->placed = machine_put_code(side->machine, buffer_slice(&pair->bundle), &pair->why);
    if (!pair->placed)
        return false;
    buffer_clear(&pair->why);
    named_maps_load(&side->maps, side->machine);
    if (pair->shadow)
        pair_share_maps(pair, tried_mount(pair));
    return true;
}

/* Applies the next record, or takes a step before it. */
static enum pair_stop go_on(struct pair *pair, struct slice *records, struct buffer *out)
{
    const struct machine *real = pair->sides[REAL].machine;
    const bool paired = pair->sides[OTHER].machine != NULL;
    struct entry entry;
    struct entry step;
    if (!paired && !is_deploying(real))
        return PAIR_ALONE;
    if (paired && !place_code(pair))
        return PAIR_REFUSED;
    if (records->size > 0 && (entry_decode(*records, &entry) != STATUS_OK || entry.index != real->applied + 1)) {
        buffer_append_text(&pair->why, "the next record is damaged, or is of another entry");
        return PAIR_BAD_RECORD;
    }
    if (paired && find_own_step(pair, records->size > 0 ? &entry : NULL, &step))
        return take_own_step(pair, &step, out);
    if (records->size == 0)
        return PAIR_DONE;
    const struct slice record = slice_make(records->data, entry.size);
    *records = slice_make(records->data + entry.size, records->size - entry.size);
    return apply_entry(pair, &entry, record, out);
}

enum pair_stop pair_apply(struct pair *pair, struct slice *records, struct buffer *out)
{
    enum pair_stop stop = PAIR_MORE;
    uint64_t units = 0;
    buffer_clear(&pair->why);
    for (int steps = 0; stop == PAIR_MORE && steps < TURN_STEPS && units < TURN_UNITS && out->size < TURN_BYTES;
         steps++) {
        stop = go_on(pair, records, out);
        units += pair->sides[REAL].spent + pair->sides[OTHER].spent;
    }
    return stop;
}
