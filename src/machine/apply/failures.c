/* machine/apply/failures.c - see machine/apply/failures.h. */
#include "machine/apply/failures.h"

#include <string.h>

#include "base/check.h"
#include "rows/host_rows.h"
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

static bool is_of(struct slice what, struct slice mount)
{
    size_t at = what.size;
    while (at > 0 && what.data[at - 1] != ' ')
        at--;
    const size_t size = what.size - at;
    return size >= mount.size && memcmp(what.data + at, mount.data, mount.size) == 0 &&
           (size == mount.size || what.data[at + mount.size] == '.');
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
        if (is_of(read_what(key, &reader), mount))
            buffer_append(&keys[count++], key.data, key.size);
        buffer_close(&reader.scratch);
    }
    tree_cursor_close(cursor);
    for (size_t i = 0; i < count; i++) {
        (void)tree_del(machine->tree, buffer_slice(&keys[i]));
        buffer_close(&keys[i]);
    }
}

void failures_pack(const struct machine *machine, struct buffer *out)
{
    struct slice key;
    struct slice value;
    pack_array(out, (uint32_t)row_count(machine->tree, HOST_COUNTERS, slice_text(FAILURE)));
    struct tree_cursor *cursor = open_rows(machine);
    while (tree_cursor_next(cursor, &key, &value)) {
        struct key_reader reader;
        const struct failure failure = read_failure(value);
        const struct pack_fields fields = pack_fields(out);
        pack_put_u64(fields, "at", failure.at_ms);
        pack_put_text(fields, "code", failure.code);
        pack_put_u64(fields, "entry", failure.entry);
        pack_put_text(fields, "message", failure.message);
        pack_put_text(fields, "what", read_what(key, &reader));
        buffer_close(&reader.scratch);
    }
    tree_cursor_close(cursor);
}
