/* machine/apply/skip.c - see machine/apply/skip.h. */
#include "machine/apply/skip.h"

#include <stdio.h>

#include "base/memory.h"
#include "base/trace.h"
#include "machine/apply/audit.h"
#include "rows/host_rows.h"
#include "state/key.h"
#include "wire/error.h"
#include "wire/pack.h"

/* The row that says that an entry was skipped, or a part of it. */
static void skipped_key(const struct machine *machine, struct buffer *key, raft_index index, uint64_t part)
{
    host_key_numbered(key, HOST_COUNTERS, slice_text("skipped"), index);
    if (part > 0 && machine->limits.runtime >= 2)
        key_append_number(key, (double)part);
}

static bool was_skipped(const struct machine *machine, raft_index index, uint64_t part)
{
    struct buffer key = {0};
    struct slice value;
    skipped_key(machine, &key, index, part);
    bool found = tree_get(machine->tree, buffer_slice(&key), &value);
    buffer_close(&key);
    return found || (part > 0 && was_skipped(machine, index, 0));
}

bool machine_skip(struct machine *machine, raft_index index)
{
    return machine_skip_part(machine, index, 0);
}

bool machine_skip_part(struct machine *machine, raft_index index, uint64_t part)
{
    if (index <= machine->applied)
        return was_skipped(machine, index, part);
    for (size_t i = 0; i < machine->skips_count; i++)
        if (machine->skips[i].index == index && machine->skips[i].part == part)
            return true;
    machine->skips = mem_realloc(machine->skips, (machine->skips_count + 1) * sizeof *machine->skips);
    machine->skips[machine->skips_count++] = (struct machine_skip){.index = index, .part = part};
    if (machine->parked_at == index) {
        LOG(LOG_WARN, "machine", "entry %llu was skipped: this node is no longer parked",
            (unsigned long long)index);
        machine->parked_at = 0;
        machine->parked_why[0] = 0;
    }
    return true;
}

void machine_pack_skipped(struct machine *machine, raft_index after, struct buffer *out)
{
    struct tree_cursor *cursor = row_cursor(machine->tree, HOST_COUNTERS, slice_text("skipped"));
    struct key_reader reader = {0};
    struct buffer list = {0};
    struct slice key;
    struct slice value;
    uint32_t count = 0;
    while (tree_cursor_next(cursor, &key, &value)) {
        struct key_element index;
        struct key_element part;
        reader.rest = row_key(key);
        if (!key_pass(&reader.rest) || key_read(&reader, &index) != STATUS_OK || index.type != KEY_NUMBER ||
            index.number <= (double)after)
            continue;
        pack_array(&list, 2);
        pack_number(&list, index.number);
        pack_number(&list, key_read(&reader, &part) == STATUS_OK && part.type == KEY_NUMBER ? part.number : 0);
        count++;
    }
    tree_cursor_close(cursor);
    pack_array(out, count);
    buffer_append(out, list.data, list.size);
    buffer_close(&list);
    buffer_close(&reader.scratch);
}

/* Whether this entry, the next one, is to be skipped. That becomes a fact of the state, also where it is only a part of
 * it. */
bool skip_is_next(struct machine *machine, raft_index index)
{
    struct buffer key = {0};
    struct buffer value = {0};
    bool whole = false;
    pack_boolean(&value, true);
    for (size_t i = 0; i < machine->skips_count; i++) {
        const struct machine_skip *skip = &machine->skips[i];
        if (skip->index != index)
            continue;
        whole = whole || skip->part == 0;
        skipped_key(machine, &key, index, skip->part);
        (void)tree_put(machine->tree, buffer_slice(&key), buffer_slice(&value));
    }
    buffer_close(&key);
    buffer_close(&value);
    return whole;
}

bool skip_has_part(const struct machine *machine, uint64_t part)
{
    for (size_t i = 0; i < machine->skips_count; i++)
        if (machine->skips[i].index == machine->entry->index && machine->skips[i].part == part)
            return true;
    return false;
}

uint64_t skip_count(const struct machine *machine, raft_index index)
{
    uint64_t count = 0;
    for (size_t i = 0; i < machine->skips_count; i++)
        count += machine->skips[i].index == index;
    return count;
}

/* Forgets the skips of entries that are applied. */
void skip_forget_applied(struct machine *machine)
{
    size_t left = 0;
    for (size_t i = 0; i < machine->skips_count; i++)
        if (machine->skips[i].index > machine->applied)
            machine->skips[left++] = machine->skips[i];
    machine->skips_count = left;
}

/* An entry SKIP: by now the entry that it names must have been skipped, or this state is another than the others'. */
enum vm_outcome skip_apply(struct machine *machine, const struct entry *entry, struct buffer *result)
{
    struct pack_reader reader = pack_reader_make(entry->payload);
    uint32_t count = 0;
    uint64_t index = 0;
    uint64_t part = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || count < 1 ||
        count > (machine->limits.runtime < 2 ? 1 : 2) || pack_read_u64(&reader, &index) != STATUS_OK ||
        index == 0 || index >= entry->index || (count > 1 && pack_read_u64(&reader, &part) != STATUS_OK)) {
        error_pack(result, ERROR_BAD_ARGS, "skip takes the index of an entry before it");
        return VM_REFUSED;
    }
    if (!was_skipped(machine, index, part)) {
        snprintf(machine->parked_why, sizeof machine->parked_why,
                 "entry %llu is skipped by entry %llu, and was applied here: this node needs the leader's state",
                 (unsigned long long)index, (unsigned long long)entry->index);
        return VM_PARK;
    }
    audit_add(machine, AUDIT_ADMIN, "skip", "entry %llu", (unsigned long long)index);
    pack_boolean(result, true);
    return VM_OK;
}
