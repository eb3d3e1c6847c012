/* machine/apply/run_entry.c - see machine/apply/run_entry.h. */
#include "machine/apply/run_entry.h"

#include <stdio.h>

#include "base/check.h"
#include "base/hook_report.h"
#include "base/memory_budget.h"
#include "base/trace.h"
#include "machine/apply/failures.h"
#include "machine/apply/refused.h"
#include "machine/apply/session.h"
#include "machine/apply/skip.h"
#include "rows/host_rows.h"
#include "script/language/traceback.h"
#include "wire/pack.h"

/* --- beginning -------------------------------------------------------------------------------------------------------- */

uint64_t machine_seed(uint64_t cluster_id, raft_index index)
{
    return hash64_of_two(cluster_id, index);
}

void machine_begin(struct machine *machine, const struct entry *entry, uint64_t part,
                   const struct session_ticket *ticket)
{
    struct vm_entry facts = {.index = entry->index,
                             .term = entry->term,
                             .now_ms = machine->now_ms,
                             .part = part,
                             .seed = machine_seed(machine->cluster_id, entry->index),
                             .secret = machine->secret.bytes,
                             .request = machine->dry_run,
                             .purpose = machine->dry_run != NULL ? PURPOSE_DRY_RUN : PURPOSE_ENTRY,
                             .session = ticket != NULL ? ticket->session : (struct slice){0},
                             .user = ticket != NULL ? ticket->user : (struct slice){0},
                             .claims = ticket != NULL ? ticket->claims : (struct slice){0},
                             .traceparent = ticket != NULL ? ticket->traceparent : (struct slice){0}};
    if (part > 0)
        facts.seed = hash64_of_two(facts.seed, part);
    vm_begin(machine->vm, &facts, &machine->limits);
}

/* --- commands --------------------------------------------------------------------------------------------------------- */

static __attribute__((noinline)) enum vm_outcome refuse_name(struct machine *machine, struct slice name,
                                                             enum vm_kind kind, struct buffer *result)
{
    if (refused_pack_error(machine, name, result))
        return VM_REFUSED;
    char text[200];
    snprintf(text, sizeof text, kind == VM_QUERY ? "%.*s is a query, not a command" : "there is no command %.*s",
             (int)(name.size < 120 ? name.size : 120), (const char *)name.data);
    error_pack(result, ERROR_UNKNOWN_COMMAND, text);
    return VM_REFUSED;
}

enum vm_outcome machine_call(struct machine *machine, struct slice name, struct slice args, struct buffer *result)
{
    const struct vm_function *command = vm_find_command(machine->vm, name);
    machine->running = name;
    if (command != NULL)
        return vm_call_function(machine->vm, command, args, result);
    const enum vm_kind kind = vm_find(machine->vm, name);
    return kind == VM_RAW ? vm_call(machine->vm, name, args, false, result)
                          : refuse_name(machine, name, kind, result);
}

enum vm_outcome machine_refuse(struct buffer *result, enum error_code code, const char *text)
{
    error_pack(result, code, text);
    return VM_REFUSED;
}

void machine_name_command(struct buffer *error, uint32_t number)
{
    pack_put_u64((struct pack_fields){.out = error}, "command", number);
}

/* Calls one command of a batch. A batch may have queries, too: they see what the commands before them changed. */
static enum vm_outcome call_of_batch(struct machine *machine, struct slice name, struct slice args,
                                     struct buffer *result)
{
    machine->running = name;
    if (machine->limits.runtime >= 2 && vm_find(machine->vm, name) == VM_QUERY)
        return vm_call(machine->vm, name, args, true, result);
    return machine_call(machine, name, args, result);
}

/* `size`: of a batch's answers so far. A refusal replaces `last`, the last of them. Older runtimes have no limit here, so a
 * small node parks before the answers take all its memory. */
static enum vm_outcome check_answers(struct machine *machine, size_t size, struct buffer *last)
{
    char text[160];
    if (size <= machine->limits.answer_bytes || (machine->limits.runtime < 3 && size <= memory_ceiling() / 4))
        return VM_OK;
    if (machine->limits.runtime < 3) {
        snprintf(machine->parked_why, sizeof machine->parked_why, "out of memory for the answers of a batch");
        return VM_PARK;
    }
    snprintf(
        text, sizeof text,
        "the answers of the batch have more than %llu bytes together (the limit answer_bytes); split the batch",
        (unsigned long long)machine->limits.answer_bytes);
    buffer_clear(last);
    return machine_refuse(last, ERROR_TOO_LARGE, text);
}

enum vm_outcome machine_call_all(struct machine *machine, struct slice list, struct buffer *result)
{
    struct pack_reader reader = pack_reader_make(list);
    uint32_t count = 0;
    struct vm_mark mark = vm_savepoint(machine->vm);
    if (pack_read_array(&reader, &count) != STATUS_OK || count > machine->limits.batch) {
        char text[100];
        snprintf(text, sizeof text, "a batch is a list of at most %llu commands",
                 (unsigned long long)machine->limits.batch);
        return machine_refuse(result, ERROR_TOO_LARGE, text);
    }
    size_t start = result->size;
    pack_array(result, count);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t parts = 0;
        struct slice name;
        struct slice args;
        struct buffer one = {0};
        enum vm_outcome outcome = VM_REFUSED;
        if (pack_read_array(&reader, &parts) != STATUS_OK || parts != 2 ||
            pack_read_text(&reader, &name) != STATUS_OK ||
            pack_skip(&reader, PACK_DEPTH_MAX - 2, &args) != STATUS_OK)
            error_pack(&one, ERROR_BAD_REQUEST, "each command of a batch is [name, [arguments]]");
        else
            outcome = call_of_batch(machine, name, args, &one);
        if (outcome == VM_OK)
            outcome = check_answers(machine, result->size - start + one.size, &one);
        if (outcome == VM_REFUSED && machine->limits.runtime >= 2)
            machine_name_command(&one, i + 1);
        if (outcome != VM_OK) {
            vm_rollback(machine->vm, mark);
            result->size = start;
        }
        buffer_append(result, one.data, one.size);
        buffer_close(&one);
        if (outcome != VM_OK)
            return outcome;
    }
    return VM_OK;
}

/* --- parts ------------------------------------------------------------------------------------------------------------ */

void machine_say_skipped(struct buffer *error)
{
    error_pack(error, ERROR_SKIPPED, "an operator had this entry skipped");
}

static void tell_failure(struct machine *machine, const char *what, struct slice error)
{
    struct slice code = {0}, message = {0}, data = {0};
    CHECK(error_unpack(error, &code, &message, &data) == STATUS_OK);
    host_counter_set(machine->tree, "failed", host_counter(machine->tree, "failed") + 1);
    failures_note(machine, what, code, message);
    REPORT(REPORT_FAILURE, "%s fails: %s", what, REPORT_TEXT(message));
    if (machine->timer_failure[0] == 0)
        snprintf(machine->timer_failure, sizeof machine->timer_failure, "%s failed at entry %llu: %.*s: %.*s", what,
                 (unsigned long long)machine->entry->index, (int)code.size, (const char *)code.data,
                 (int)message.size, (const char *)message.data);
    LOG(LOG_WARN, "machine", "%s failed at entry %llu: %.*s: %.*s%s", what,
        (unsigned long long)machine->entry->index, (int)code.size, (const char *)code.data, (int)message.size,
        (const char *)message.data, log_is_on(LOG_DEBUG) ? traceback_find(machine->entry->index, message) : "");
}

enum vm_outcome machine_try_part(struct machine *machine, const char *what, machine_part *call, const void *context,
                                 struct buffer *error)
{
    struct buffer result = {0};
    machine->parts++;
    if (skip_has_part(machine, machine->parts)) {
        LOG(LOG_WARN, "machine", "%s is skipped at entry %llu", what, (unsigned long long)machine->entry->index);
        if (error != NULL)
            machine_say_skipped(error);
        return VM_OK;
    }
    const tree_mark from = tree_savepoint(machine->tree);
    machine_begin(machine, machine->entry, machine->parts, NULL);
    machine->running = slice_text(what);
    enum vm_outcome outcome = call(machine->vm, context, &result);
    vm_end(machine->vm);
    machine->running.size = 0;
    if (machine->changes != NULL)
        machine->change_hooks->note_part(machine, what, from);
    if (outcome != VM_PARK)
        machine_hash_answer(machine, outcome, buffer_slice(&result));
    if (outcome == VM_REFUSED) {
        tell_failure(machine, what, buffer_slice(&result));
        if (error != NULL)
            buffer_append(error, result.data, result.size);
        outcome = VM_OK;
    } else if (outcome == VM_OK) {
        failures_end(machine, what);
    }
    buffer_close(&result);
    return outcome;
}
