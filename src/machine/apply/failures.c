/* machine/apply/failures.c - see machine/apply/failures.h. */
#include "machine/apply/failures.h"

#include <string.h>

#include "base/check.h"
#include "machine/apply/failed_timers.h"
#include "rows/failed_rows.h"
#include "rows/host_rows.h"
#include "rows/roles.h"
#include "state/key.h"
#include "wire/error.h"
#include "wire/pack.h"

#define FAILURE "failure"

struct failure {
    uint64_t entry;
    uint64_t at_ms;
    struct slice code;
    struct slice message;
};

/* Rows are checked when a state is built (machine/snapshot/check_host_rows.c). */
static struct failure read_failure(struct slice value)
{
    struct pack_reader reader = pack_reader_make(value);
    struct failure failure = {0};
    struct slice data;
    uint32_t count = 0;
    CHECK(pack_read_array(&reader, &count) == STATUS_OK && pack_read_u64(&reader, &failure.entry) == STATUS_OK &&
          pack_read_u64(&reader, &failure.at_ms) == STATUS_OK &&
          error_unpack(pack_rest(&reader), &failure.code, &failure.message, &data) == STATUS_OK);
    return failure;
}

static struct tree_cursor *open_rows(const struct machine *machine)
{
    return row_cursor(machine->tree, HOST_COUNTERS, slice_text(FAILURE));
}

/* Reads the name of what failed. The caller closes the reader's scratch, which may hold it. */
static struct slice read_what(struct slice key, struct key_reader *reader)
{
    struct key_element element;
    *reader = (struct key_reader){.rest = row_key(key)};
    CHECK(key_read(reader, &element) == STATUS_OK && key_read(reader, &element) == STATUS_OK);
    return element.text;
}

static void remove_oldest(struct machine *machine)
{
    struct buffer oldest = {0};
    struct slice key;
    struct slice value;
    uint64_t least = UINT64_MAX;
    struct tree_cursor *cursor = open_rows(machine);
    while (tree_cursor_next(cursor, &key, &value)) {
        const uint64_t entry = read_failure(value).entry;
        if (entry >= least)
            continue;
        least = entry;
        buffer_clear(&oldest);
        buffer_append(&oldest, key.data, key.size);
    }
    tree_cursor_close(cursor);
    (void)tree_del(machine->tree, buffer_slice(&oldest));
    buffer_close(&oldest);
}

void failures_note(struct machine *machine, const char *what, struct slice code, struct slice message)
{
    struct buffer value = {0};
    if (machine->limits.runtime < 2)
        return;
    pack_array(&value, 3);
    pack_u64(&value, machine->entry->index);
    pack_u64(&value, machine->now_ms);
    const struct pack_fields fields = pack_fields(&value);
    pack_put_text(fields, "code", code);
    pack_put_text(fields, "message", message);
    host_put(machine->tree, HOST_COUNTERS, slice_text(FAILURE), slice_text(what), buffer_slice(&value));
    if (row_count(machine->tree, HOST_COUNTERS, slice_text(FAILURE)) > FAILURES_MAX)
        remove_oldest(machine);
    machine->info_version++;
    buffer_close(&value);
}

void failures_end(struct machine *machine, const char *what)
{
    if (host_del(machine->tree, HOST_COUNTERS, slice_text(FAILURE), slice_text(what)))
        machine->info_version++;
}

static struct slice mount_of(struct slice what)
{
    size_t at = what.size;
    while (at > 0 && what.data[at - 1] != ' ')
        at--;
    return roles_mount_of(slice_make(what.data + at, what.size - at));
}

void failures_forget(struct machine *machine, struct slice mount)
{
    struct buffer keys[FAILURES_MAX + 1] = {0};
    struct slice key;
    struct slice value;
    size_t count = 0;
    struct tree_cursor *cursor = open_rows(machine);
    while (count <= FAILURES_MAX && tree_cursor_next(cursor, &key, &value)) {
        struct key_reader reader;
        if (slice_equal(mount_of(read_what(key, &reader)), mount))
            buffer_append(&keys[count++], key.data, key.size);
        buffer_close(&reader.scratch);
    }
    tree_cursor_close(cursor);
    for (size_t i = 0; i < count; i++) {
        (void)tree_del(machine->tree, buffer_slice(&keys[i]));
        buffer_close(&keys[i]);
    }
}

struct listing {
    const struct machine *machine;
    struct buffer items;
    uint32_t count;
};

static void list_failure(struct listing *listing, struct slice what, struct failure failure)
{
    uint64_t kept = 0, lost = 0;
    struct failed_timer first;
    char first_name[FAILED_TIMER_NAME_BYTES] = "";
    const bool keeps = failed_timers_count(listing->machine, mount_of(what), &kept, &lost, &first);
    const uint64_t bytes = failed_rows_bytes(listing->machine->tree, mount_of(what));
    if (keeps)
        failed_timer_name(&first, first_name, sizeof first_name);
    const struct pack_fields fields = pack_fields(&listing->items);
    pack_put_u64(fields, "at", failure.at_ms);
    if (bytes > 0 && slice_equal(what, slice_text(first_name))) {
        pack_put_u64(fields, "bytes", bytes);
        pack_put_u64(fields, "bytes_max", failed_timers_bytes_max(listing->machine));
    }
    pack_put_text(fields, "code", failure.code);
    pack_put_u64(fields, "entry", failure.entry);
    if (keeps) {
        pack_put_u64(fields, "kept", kept);
        pack_put_u64(fields, "lost", lost);
    }
    pack_put_text(fields, "message", failure.message);
    if (keeps)
        pack_put_text(fields, "mount", mount_of(what));
    pack_put_text(fields, "what", what);
    listing->count++;
}

/* Lists a mount's first failed timer, unless the list has that name already. So a later success or a deploy cannot hide it. */
static void list_kept(void *context, const char *mount, const char *module, double version, struct hash128 hash)
{
    struct listing *listing = context;
    struct failed_timer first;
    char what[FAILED_TIMER_NAME_BYTES];
    (void)module, (void)version, (void)hash;
    if (!failed_timers_count(listing->machine, slice_text(mount), &(uint64_t){0}, &(uint64_t){0}, &first))
        return;
    failed_timer_name(&first, what, sizeof what);
    const struct failure failure = {first.entry, first.at_ms, pack_field_text(first.error, "code"),
                                    pack_field_text(first.error, "message")};
    if (!host_get(listing->machine->tree, HOST_COUNTERS, slice_text(FAILURE), slice_text(what), &(struct slice){0}))
        list_failure(listing, slice_text(what), failure);
}

void failures_pack(const struct machine *machine, struct buffer *out)
{
    struct listing listing = {.machine = machine};
    struct slice key;
    struct slice value;
    struct tree_cursor *cursor = open_rows(machine);
    while (tree_cursor_next(cursor, &key, &value)) {
        struct key_reader reader;
        list_failure(&listing, read_what(key, &reader), read_failure(value));
        buffer_close(&reader.scratch);
    }
    tree_cursor_close(cursor);
    vm_mounts(machine->vm, list_kept, &listing);
    pack_array(out, listing.count);
    buffer_append(out, listing.items.data, listing.items.size);
    buffer_close(&listing.items);
}
