/* machine/query.c - what one node runs alone, and no other: queries, and dry runs of commands. Nothing of it stays. See
 * machine/machine.h.
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "machine/apply/failed_timers.h"
#include "machine/apply/pending_timers.h"
#include "machine/apply/import.h"
#include "machine/apply/audit.h"
#include "machine/apply/refused.h"
#include "machine/apply/run_entry.h"
#include "machine/code/deploy_private.h"
#include "machine/apply/limits.h"
#include "machine/machine_private.h"
#include "machine/membership/membership.h"
#include "machine/apply/issuers.h"
#include "machine/apply/session.h"
#include "machine/apply/tokens.h"
#include "script/host/browse.h"
#include "script/language/scratch.h"
#include "script/language/traceback.h"
#include "wire/admin.h"
#include "wire/error.h"
#include "wire/pack.h"

void machine_answer_alone(struct machine_results *results, raft_index index, enum vm_outcome outcome,
                          struct buffer *answer, struct vm *vm)
{
    if (outcome == VM_PARK) {
        buffer_clear(answer);
        error_pack(answer, ERROR_SCRIPT_ERROR,
                   "the query needed more memory than this node allows it. A loop over ctx.state keeps every row "
                   "that it reads, "
                   "so use ctx.db for large maps, or raise --lua-bytes-max (tidelock help limits memory)");
    }
    machine_add_result(results, index, outcome == VM_OK, buffer_slice(answer), vm);
    scratch_release(answer);
}

void machine_ask_for(struct machine *machine, struct slice ticket)
{
    struct session_ticket from;
    machine->user = session_read_ticket(ticket, &from) ? from.user : (struct slice){0};
    machine->claims = from.claims;
}

void machine_show_only(struct machine *machine, struct slice roles)
{
    machine->visible = roles;
}

enum vm_outcome machine_ask(struct machine *machine, const struct vm_limits *limits, struct slice name,
                            struct slice args, uint64_t now_ms)
{
    const struct vm_entry facts = {.index = machine->applied,
                                   .term = machine->term,
                                   .now_ms = now_ms > machine->now_ms ? now_ms : machine->now_ms,
                                   .seed = machine_seed(machine->cluster_id, machine->applied),
                                   .secret = machine->secret.bytes,
                                   .request = &(struct vm_request){name, args},
                                   .purpose = PURPOSE_QUERY,
                                   .user = machine->user,
                                   .claims = machine->claims};
    const tree_mark before = tree_savepoint(machine->tree);
    vm_begin(machine->vm, &facts, limits);
    traceback_set_run(limits->budget < machine->limits.budget ? RUN_QUERY_SLICE : RUN_QUERY, 0);
    enum vm_outcome outcome = vm_call(machine->vm, name, args, true, &machine->result);
    traceback_set_run(RUN_ENTRY, 0);
    vm_end(machine->vm);
    CHECK_EQ(tree_savepoint(machine->tree), before);
    machine->query_timed = vm_read_clock(machine->vm);
    return outcome;
}

enum vm_outcome machine_ask_fully(struct machine *machine, struct slice name, struct slice args, uint64_t now_ms)
{
    const uint64_t spent = vm_spent(machine->vm);
    enum vm_outcome outcome = machine_ask(machine, &machine->limits, name, args, now_ms);
    if (outcome != VM_PARK)
        return outcome;
    vm_spare_memory(machine->vm, true);
    vm_unspend(machine->vm, spent);
    outcome = machine_ask(machine, &machine->limits, name, args, now_ms);
    vm_spare_memory(machine->vm, false);
    return outcome;
}

void machine_say_no_query(enum vm_kind kind, struct slice name, struct buffer *answer)
{
    char text[200];
    snprintf(text, sizeof text, kind == VM_COMMAND ? "%.*s is a command: call it" : "there is no query %.*s",
             (int)(name.size < 120 ? name.size : 120), (const char *)name.data);
    error_pack(answer, ERROR_UNKNOWN_COMMAND, text);
}

#define READ_ID(name, ...) READ_##name = ADMIN_##name,
enum state_read { ADMIN_REQUESTS(ADMIN_OMIT, READ_ID, ADMIN_OMIT, READ_ID) };

/* Answers the admin requests that read the state. The switch has no default, so a row without a case does not compile. */
#pragma GCC diagnostic error "-Wswitch"
static enum vm_outcome read_state(struct machine *machine, enum state_read read, struct slice args, uint64_t now_ms)
{
    const uint64_t stamp_ms = machine->now_ms;
    switch (read) {
    case READ_code:
        return deploy_tell_code(machine, args, &machine->result);
    case READ_commands:
        return deploy_list_commands(machine, &machine->result);
    case READ_openapi:
        return deploy_describe_services(machine, &machine->result);
    case READ_rows:
        return vm_browse(machine->vm, args, now_ms, &machine->result);
    case READ_failed_timers:
        return failed_timers_list(machine, args, &machine->result);
    case READ_pending_timers:
        return pending_timers_list(machine, args, &machine->result);
    case READ_audit:
        audit_list(machine, &machine->result);
        break;
    case READ_limits:
        limits_pack(&machine->limits, &machine->result);
        break;
    case READ_members:
        machine->now_ms = now_ms; /* shows for how long members are silent by now */
        machine_pack_membership(machine, &machine->result);
        machine->now_ms = stamp_ms;
        break;
    case READ_members_history:
        machine_pack_membership_history(machine, &machine->result);
        break;
    case READ_tokens:
        tokens_list(machine, &machine->result);
        break;
    case READ_users:
        issuers_list(machine, &machine->result);
        break;
    }
    return VM_OK;
}

void machine_query(struct machine *machine, struct slice name, struct slice args, uint64_t now_ms,
                   struct machine_results *results)
{
    buffer_clear(&machine->result);
    enum vm_outcome outcome = VM_REFUSED;
    enum vm_kind kind = vm_find(machine->vm, name);
    const struct admin_row *row = admin_find(name);
    machine->query_timed = false;
    if (machine->parked_at != 0) {
        error_pack(&machine->result, ERROR_PARKED, "this node is parked; ask another");
    } else if (row != NULL && (row->server == SERVED_BY_STATE || row->server == SERVED_BY_BOTH)) {
        outcome = read_state(machine, (enum state_read)row->id, args,
                             now_ms > machine->now_ms ? now_ms : machine->now_ms);
    } else if (kind == VM_QUERY || kind == VM_RAW) {
        outcome = machine_ask_fully(machine, name, args, now_ms);
    } else if (!refused_pack_error(machine, name, &machine->result)) {
        machine_say_no_query(kind, name, &machine->result);
    }
    machine_answer_alone(results, machine->applied, outcome, &machine->result, machine->vm);
}

/* {answer, events} in place of the answer. */
static void show_tried(struct machine *machine)
{
    struct buffer answer = machine->result;
    struct slice events = vm_events(machine->vm);
    struct pack_reader reader = pack_reader_make(events);
    static const uint8_t nil = 0xC0;
    uint32_t count = 0;
    for (struct slice ignored; pack_rest(&reader).size > 0; count++)
        CHECK(pack_skip(&reader, PACK_SKIP_DEPTH, &ignored) == STATUS_OK);
    machine->result = (struct buffer){0};
    const struct pack_fields fields = pack_fields(&machine->result);
    pack_put_packed(fields, "answer", buffer_slice(&answer));
    pack_array(pack_put(fields, "events"), count);
    reader = pack_reader_make(events);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t parts = 0;
        uint64_t id = 0;
        CHECK(pack_read_array(&reader, &parts) == STATUS_OK && parts == 5);
        CHECK(pack_read_u64(&reader, &id) == STATUS_OK && pack_read_u64(&reader, &id) == STATUS_OK);
        struct slice parts_of[3];
        for (uint32_t part = 0; part < 3; part++)
            CHECK(pack_skip(&reader, PACK_SKIP_DEPTH, &parts_of[part]) == STATUS_OK);
        bool bare = parts_of[2].size == 1 && parts_of[2].data[0] == nil;
        pack_array(&machine->result, bare ? 2 : 3);
        for (uint32_t part = 0; part < (bare ? 2u : 3u); part++)
            buffer_append(&machine->result, parts_of[part].data, parts_of[part].size);
    }
    buffer_close(&answer);
}

/* Runs a request as apply_request does, for a dry run. */
static enum vm_outcome try_request(struct machine *machine, const struct entry *next, struct slice name,
                                   struct slice args, struct slice ticket)
{
    struct session_ticket from = {0};
    enum vm_outcome outcome = VM_REFUSED;
    if (!session_read_ticket(ticket, &from)) {
        error_pack(&machine->result, ERROR_BAD_REQUEST, "session, seq and done_below make no sense");
        return VM_REFUSED;
    }
    if (session_enter(machine, &from, &outcome, &machine->result) == SESSION_ANSWERED)
        return outcome;
    if (slice_equal(name, admin_rows[ADMIN_import].name))
        return import_apply(machine, args, &from, &machine->result);
    machine_begin(machine, next, 0, &from);
    outcome = name.size > 0 ? machine_call(machine, name, args, &machine->result)
                            : machine_call_all(machine, args, &machine->result);
    vm_end(machine->vm);
    return outcome;
}

void machine_try(struct machine *machine, struct slice name, struct slice args, struct slice ticket,
                 uint64_t now_ms, struct machine_results *results)
{
    enum vm_outcome outcome = VM_REFUSED;
    buffer_clear(&machine->result);
    if (machine->parked_at != 0) {
        error_pack(&machine->result, ERROR_PARKED, "this node is parked; ask another");
    } else {
        const struct entry next = {.index = machine->applied + 1, .term = machine->term};
        uint64_t stamp_ms = machine->now_ms;
        machine->now_ms = now_ms > stamp_ms ? now_ms : stamp_ms;
        machine->entry = &next;
        machine->parts = 0;
        vm_events_clear(machine->vm);
        traceback_set_run(RUN_DRY, 0);
        const struct vm_request request = {name, args};
        machine->dry_run = &request;
        outcome = try_request(machine, &next, name, args, ticket);
        machine->dry_run = NULL;
        traceback_set_run(RUN_ENTRY, 0);
        if (outcome == VM_OK)
            show_tried(machine);
        tree_rollback(machine->tree, 0);
        vm_events_clear(machine->vm);
        machine->now_ms = stamp_ms;
    }
    machine_answer_alone(results, machine->applied, outcome, &machine->result, machine->vm);
}

bool machine_query_timed(const struct machine *machine)
{
    return machine->query_timed;
}
