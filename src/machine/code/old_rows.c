/* machine/code/old_rows.c - what a deploy does with the rows of maps that its module no longer declares: it keeps those of
 * a renamed map, and records or refuses the removal of the others. From runtime 3 on.
 *
 *     HOST_MEMBERSHIP {"removed", mount} -> {at, rows = {map = count}}
 *
 * The row describes the mount's latest deploy or undeploy, and is absent if that removed no rows. `at` is the last entry
 * before the new code, so no migrate has touched the rows there. It is a row, and not a part of the answer, because a
 * deploy that builds indexes takes effect in a later entry, and because an answer can be lost.
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "machine/apply/sweep.h"
#include "machine/code/deploy_private.h"
#include "rows/deadlines.h"
#include "rows/host_rows.h"
#include "script/language/runtime.h"
#include "wire/error.h"
#include "wire/pack.h"

/* Rows are stored under their map's number, so only the name in the list of maps changes. */
static void rename_map(struct machine *machine, struct slice mount, const char *from, const char *to)
{
    struct buffer key = {0};
    struct buffer copy = {0};
    struct slice value;
    host_key(&key, HOST_MAPS, mount, slice_text(from));
    if (tree_remove(machine->tree, buffer_slice(&key), &value)) {
        buffer_append(&copy, value.data, value.size);
        host_key(&key, HOST_MAPS, mount, slice_text(to));
        (void)tree_put(machine->tree, buffer_slice(&key), buffer_slice(&copy));
    }
    buffer_close(&key);
    buffer_close(&copy);
}

enum status old_rows_rename(struct machine *machine, struct slice mount, uint64_t first_new, bool *renamed,
                            struct buffer *why)
{
    const char *map = NULL;
    const char *was = NULL;
    char text[300];
    for (size_t at = 0; vm_get_map(machine->vm, mount, at, &map, &was); at++) {
        if (was[0] == 0 || machine_find_map(machine, mount, slice_text(was)) == 0)
            continue;
        const uint32_t number = machine_find_map(machine, mount, slice_text(map));
        if (number < first_new) {
            snprintf(text, sizeof text,
                     "state.%s: was = '%s', but the deployed version has both maps; merge them in a migrate, or "
                     "choose another name",
                     map, was);
            buffer_append_text(why, text);
            return STATUS_INVALID;
        }
        struct vm_index_facts index;
        struct buffer unused = {0};
        for (size_t k = 0; vm_get_index(machine->vm, mount, k, &index, &unused); k++) {
            snprintf(text, sizeof text, "%s%s", was, strchr(index.name, INDEX_MARK));
            if (index.map_number == number && strlen(text) < HOST_TEXT_BYTES)
                rename_map(machine, mount, text, index.name);
        }
        buffer_close(&unused);
        rename_map(machine, mount, was, map);
        *renamed = true;
    }
    return STATUS_OK;
}

uint32_t old_rows_count(const struct machine *machine, struct slice mount, enum old_rows_filter filter,
                        struct buffer *out)
{
    const struct pack_fields counts = pack_fields(out);
    struct slice key;
    struct slice value;
    uint32_t count = 0;
    struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MAPS, mount);
    while (tree_cursor_next(cursor, &key, &value)) {
        char owner[HOST_TEXT_BYTES];
        char map[HOST_TEXT_BYTES];
        struct pack_reader reader = pack_reader_make(value);
        uint64_t number = 0;
        CHECK(host_texts(key, owner, map) && pack_read_u64(&reader, &number) == STATUS_OK);
        if (strchr(map, INDEX_MARK) != NULL || sweep_is_old(map) || map[0] == INTERNAL_MARK)
            continue;
        const uint64_t rows = row_count(machine->tree, (uint32_t)number, (struct slice){0});
        if ((filter != MAPS_ALL && rows == 0) ||
            (filter == MAPS_UNDECLARED && vm_has_map(machine->vm, mount, slice_text(map))))
            continue;
        pack_put_u64(counts, map, rows);
        count++;
    }
    tree_cursor_close(cursor);
    return count;
}

static enum vm_outcome refuse_loss(struct slice mount, struct slice counts, struct buffer *result)
{
    struct pack_reader reader = pack_reader_make(counts);
    uint32_t count = 0;
    struct slice map;
    uint64_t rows = 0;
    char text[400];
    CHECK(pack_read_map(&reader, &count) == STATUS_OK && pack_read_text(&reader, &map) == STATUS_OK &&
          pack_read_u64(&reader, &rows) == STATUS_OK);
    snprintf(text, sizeof text,
             "this would remove %.*s.%.*s with %llu row%s, so nothing was changed; keep the map, name it in `was` "
             "if it was renamed, or leave out --keep-rows",
             (int)mount.size, (const char *)mount.data, (int)map.size, (const char *)map.data,
             (unsigned long long)rows, rows == 1 ? "" : "s");
    error_pack(result, ERROR_CONFLICT, text);
    return VM_REFUSED;
}

enum vm_outcome old_rows_note(struct machine *machine, const struct entry *entry, const struct deploy *deploy,
                              struct buffer *result)
{
    struct buffer counts = {0};
    struct buffer key = {0};
    struct buffer value = {0};
    enum vm_outcome outcome = VM_OK;
    const enum old_rows_filter lost = deploy->verb == DEPLOY_PUT ? MAPS_UNDECLARED : MAPS_WITH_ROWS;
    const uint32_t count = machine->limits.runtime >= 3 ? old_rows_count(machine, deploy->mount, lost, &counts) : 0;
    host_key(&key, HOST_MEMBERSHIP, slice_text("removed"), deploy->mount);
    if (count == 0) {
        (void)tree_del(machine->tree, buffer_slice(&key));
    } else if (deploy->keep_rows) {
        outcome = refuse_loss(deploy->mount, buffer_slice(&counts), result);
    } else {
        const struct pack_fields map = pack_fields(&value);
        pack_put_u64(map, "at", entry->index - 1);
        pack_put_packed(map, "rows", buffer_slice(&counts));
        (void)tree_put(machine->tree, buffer_slice(&key), buffer_slice(&value));
    }
    buffer_close(&counts);
    buffer_close(&key);
    buffer_close(&value);
    return outcome;
}

static bool is_dropped(struct slice drop, struct slice map)
{
    struct pack_reader reader = pack_reader_make(drop);
    uint32_t count = 0;
    if (drop.size == 0 || pack_read_array(&reader, &count) != STATUS_OK)
        return slice_equal(drop, DEPLOY_DROP_ALL);
    for (; count > 0; count--)
        if (slice_equal(pack_text_of(pack_own_next(&reader)), map))
            return true;
    return false;
}

/* Rows that have expired are no loss, and a migrate cannot see them to remove them. */
static bool has_live_row(const struct machine *machine, uint32_t map)
{
    struct slice key, value;
    bool is_live = false;
    struct tree_cursor *cursor = row_cursor(machine->tree, map, (struct slice){0});
    while (!is_live && tree_cursor_next(cursor, &key, &value))
        is_live = deadline_split(&value) > machine->now_ms;
    tree_cursor_close(cursor);
    return is_live;
}

static enum vm_outcome refuse_unnamed(const struct machine *machine, struct slice mount, struct slice drop,
                                      const char *remedy, struct buffer *result)
{
    struct buffer counts = {0}, text = {0}, options = {0};
    uint32_t count = old_rows_count(machine, mount, MAPS_UNDECLARED, &counts);
    struct pack_reader reader = pack_reader_make(buffer_slice(&counts));
    CHECK(pack_read_map(&reader, &count) == STATUS_OK);
    for (; count > 0; count--) {
        const struct slice map = pack_text_of(pack_own_next(&reader));
        uint64_t rows = 0;
        CHECK(pack_read_u64(&reader, &rows) == STATUS_OK);
        if (is_dropped(drop, map) || !has_live_row(machine, machine_find_map(machine, mount, map)))
            continue;
        char part[300];
        snprintf(part, sizeof part, "%s %.*s.%.*s with %llu row%s%s", text.size == 0 ? "this would remove" : " and",
                 (int)mount.size, (const char *)mount.data, (int)map.size, (const char *)map.data,
                 (unsigned long long)rows, rows == 1 ? "" : "s",
                 slice_equal(map, slice_text("vars")) ? " (the values of its variables)" : "");
        buffer_append_text(&text, part);
        buffer_append_text(&options, " --drop ");
        buffer_append(&options, map.data, map.size);
    }
    const bool loses = text.size > 0;
    if (loses) {
        buffer_append_text(&text, ", so nothing was changed; ");
        buffer_append_text(&text, remedy);
        buffer_append_text(&text, ", name it in `was` if it was renamed, or delete its rows with");
        buffer_append(&text, options.data, options.size);
        const struct pack_fields error = pack_fields(result); /* error_pack would truncate a long list */
        pack_put_string(error, "code", "CONFLICT");
        pack_put_text(error, "message", buffer_slice(&text));
    }
    buffer_close(&counts);
    buffer_close(&text);
    buffer_close(&options);
    return loses ? VM_REFUSED : VM_OK;
}

enum vm_outcome old_rows_check(struct machine *machine, const struct deploy *deploy, bool runs_migrate,
                               struct buffer *result)
{
    if (!runtime_has(deploy->runtime, RULE_HARM_NAMED))
        return VM_OK;
    if (!runs_migrate)
        return refuse_unnamed(machine, deploy->mount, deploy->drop, "keep the map", result);
    struct buffer value = {0};
    pack_bin(&value, deploy->drop);
    migration_put(machine, "drop", &value);
    buffer_close(&value);
    return VM_OK;
}

enum vm_outcome old_rows_check_left(struct machine *machine, struct slice mount, struct buffer *result)
{
    struct slice value;
    if (!migration_get(machine, "drop", &value))
        return VM_OK;
    const enum vm_outcome outcome =
        refuse_unnamed(machine, mount, pack_text_of(value), "let migrate empty the map", result);
    migration_del(machine, "drop");
    return outcome;
}

void old_rows_pack(const struct machine *machine, struct slice mount, struct buffer *out)
{
    struct slice value;
    if (host_get(machine->tree, HOST_MEMBERSHIP, slice_text("removed"), mount, &value))
        buffer_append(out, value.data, value.size);
    else
        pack_nil(out);
}
