/* machine/membership/input.c - runs the query that a policy names as its `input`, and keeps the result in rows:
 *
 *   input          the name of the query
 *   input_answer   its last good answer
 *   input_error    why its last run failed
 */
#include <stdio.h>

#include "base/check.h"
#include "base/trace.h"
#include "machine/apply/refused.h"
#include "machine/apply/run_entry.h"
#include "machine/membership/membership_private.h"

enum { ANSWER_BYTES = 64 * 1024, ANSWER_DEPTH = VALUE_DEPTH_MAX - 1, MESSAGE_BYTES = 200 };

static bool row_equals(const struct machine *machine, const char *row, struct slice value)
{
    struct slice stored;
    return membership_get(machine, row, &stored) && slice_equal(stored, value);
}

/* Returns the string in a row, borrowed until the tree changes; it is empty if there is no such row. */
static struct slice row_text(const struct machine *machine, const char *row)
{
    struct slice text = slice_text("");
    struct slice stored;
    if (membership_get(machine, row, &stored)) {
        struct pack_reader reader = pack_reader_make(stored);
        CHECK(pack_read_text(&reader, &text) == STATUS_OK);
    }
    return text;
}

static void put_text(struct machine *machine, const char *row, struct slice text)
{
    struct buffer packed = {0};
    pack_text(&packed, text);
    membership_put(machine, row, buffer_slice(&packed));
    buffer_close(&packed);
}

void membership_set_input(struct machine *machine, struct slice name)
{
    if (slice_equal(row_text(machine, "input"), name))
        return;
    membership_drop(machine, "input");
    membership_drop(machine, "input_answer");
    membership_drop(machine, "input_error");
    if (name.size > 0)
        put_text(machine, "input", name);
}

static enum vm_outcome run_query(struct machine *machine, struct slice name, struct buffer *result)
{
    const enum vm_kind kind = vm_find(machine->vm, name);
    if (kind == VM_COMMAND)
        return machine_refuse(result, ERROR_UNKNOWN_COMMAND, "the input is a command; name a query");
    if (kind == VM_NONE && refused_pack_error(machine, name, result))
        return VM_REFUSED;
    if (kind == VM_NONE)
        return machine_refuse(result, ERROR_UNKNOWN_COMMAND, "there is no such query; deploy its service");
    machine_begin(machine, machine->entry, 1,
                  NULL); /* before runtime 10, the policy has the random numbers of part 0 */
    machine->running = name;
    const enum vm_outcome outcome = policy_call_input(machine->vm, name, result);
    machine->running.size = 0;
    vm_end(machine->vm);
    return outcome;
}

/* Replaces an answer with an error if it does not fit into a view, which is itself a value of limited depth. */
static enum vm_outcome check_answer(struct buffer *answer)
{
    struct pack_reader reader = pack_reader_make(buffer_slice(answer));
    struct slice value;
    if (answer->size <= ANSWER_BYTES && pack_skip(&reader, ANSWER_DEPTH, &value) == STATUS_OK)
        return VM_OK;
    buffer_clear(answer);
    return machine_refuse(answer, ERROR_TOO_LARGE, "the answer exceeds 64 KiB or 30 levels of tables; return less");
}

/* The stored string is short enough for a policy to return as its `why`. */
static void keep_error(struct machine *machine, const char *name, struct slice error)
{
    struct slice code = {0};
    struct slice message = {0};
    struct slice data = {0};
    struct buffer text = {0};
    CHECK(error_unpack(error, &code, &message, &data) == STATUS_OK);
    buffer_append(&text, code.data, code.size);
    buffer_append_text(&text, ": ");
    buffer_append(&text, message.data, message.size);
    if (text.size > MESSAGE_BYTES) {
        text.size = MESSAGE_BYTES;
        while (text.size > 0 && (text.data[text.size] & 0xC0) == 0x80) /* inside a UTF-8 character */
            text.size--;
    }
    const struct slice before = row_text(machine, "input_error");
    if (before.size == 0)
        LOG(LOG_WARN, "machine", "the policy's input %s failed at entry %llu: %.*s", name,
            (unsigned long long)machine->entry->index, (int)text.size, (const char *)text.data);
    if (!slice_equal(before, buffer_slice(&text))) {
        put_text(machine, "input_error", buffer_slice(&text));
        machine->info_version++;
    }
    buffer_close(&text);
}

enum vm_outcome membership_refresh_input(struct machine *machine)
{
    const struct slice stored = row_text(machine, "input");
    if (stored.size == 0 || machine->membership->alarm)
        return VM_OK;
    char name[VM_NAME_MAX];
    snprintf(name, sizeof name, "%.*s", (int)stored.size, (const char *)stored.data);
    struct buffer result = {0};
    enum vm_outcome outcome = run_query(machine, slice_text(name), &result);
    if (outcome == VM_OK)
        outcome = check_answer(&result);
    if (outcome == VM_OK) {
        machine->info_version += row_text(machine, "input_error").size > 0;
        membership_drop(machine, "input_error");
        if (!row_equals(machine, "input_answer", buffer_slice(&result)))
            membership_put(machine, "input_answer", buffer_slice(&result));
    } else if (outcome == VM_REFUSED) {
        keep_error(machine, name, buffer_slice(&result));
    }
    buffer_close(&result);
    return outcome == VM_PARK ? VM_PARK : VM_OK;
}

bool membership_lacks_input(const struct machine *machine, struct refusal *refusal)
{
    const struct slice name = row_text(machine, "input");
    struct slice answer;
    if (name.size == 0 || membership_get(machine, "input_answer", &answer))
        return false;
    const struct slice error = row_text(machine, "input_error");
    (void)refuse_change(refusal, ERROR_DENIED, "the policy's input %.*s has not answered yet: %.*s", (int)name.size,
                        (const char *)name.data, (int)error.size, (const char *)error.data);
    return true;
}
