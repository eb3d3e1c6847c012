/* machine/apply/defaults.c - see machine/apply/defaults.h. */
#include "machine/apply/defaults.h"

#include "rows/host_rows.h"
#include "wire/pack.h"

enum { BYTES_AS_ROW = 256 };

static bool find(const struct machine *machine, struct slice *value)
{
    return host_get(machine->tree, HOST_MIGRATION, slice_text("defaults"), (struct slice){0}, value);
}

static void save(struct machine *machine, struct slice mount, struct slice position, struct slice maps)
{
    struct buffer value = {0};
    pack_text(&value, mount);
    pack_bin(&value, position);
    buffer_append(&value, maps.data, maps.size);
    if (maps.size > 0)
        host_put(machine->tree, HOST_MIGRATION, slice_text("defaults"), (struct slice){0}, buffer_slice(&value));
    else
        (void)host_del(machine->tree, HOST_MIGRATION, slice_text("defaults"), (struct slice){0});
    buffer_close(&value);
    machine->sweep.fills = maps.size > 0;
    vm_set_filling(machine->vm, mount, maps.size > 0);
}

void defaults_begin(struct machine *machine, struct slice mount, struct slice maps)
{
    save(machine, mount, slice_text(""), maps);
}

struct slice defaults_mount(struct slice value)
{
    struct pack_reader reader = pack_reader_make(value);
    struct slice mount = slice_text("");
    return pack_read_text(&reader, &mount) == STATUS_OK ? mount : slice_text("");
}

void defaults_load(struct machine *machine)
{
    struct slice value;
    machine->sweep.fills = find(machine, &value);
    if (machine->sweep.fills)
        vm_set_filling(machine->vm, defaults_mount(value), true);
}

/* Goes through the rows of a map after `position`, and moves that on. Returns whether it has reached the end. */
static bool fill_map(struct machine *machine, struct slice mount, uint32_t number, struct buffer *position,
                     int64_t *room)
{
    struct buffer lo = {0}, hi = {0}, filled = {0};
    struct slice key, value;
    row_bounds(number, &lo, &hi);
    if (slice_compare(buffer_slice(position), buffer_slice(&lo)) > 0) {
        buffer_clear(&lo);
        buffer_append(&lo, position->data, position->size);
        buffer_append_byte(&lo, 0); /* the least key above it */
    }
    struct tree_cursor *cursor = tree_cursor_open(machine->tree, buffer_slice(&lo), buffer_slice(&hi), false);
    bool more = true;
    while ((more = tree_cursor_next(cursor, &key, &value)) && *room > 0) {
        buffer_clear(position);
        buffer_append(position, key.data, key.size);
        *room -= 1 + (int64_t)(value.size / BYTES_AS_ROW);
        if (!vm_fill_row(machine->vm, mount, key, value, &filled))
            continue;
        if (filled.size > value.size)
            *room -= (int64_t)((filled.size - value.size) / BYTES_AS_ROW);
        (void)tree_put(machine->tree, buffer_slice(position), buffer_slice(&filled));
    }
    tree_cursor_close(cursor);
    buffer_close(&lo);
    buffer_close(&hi);
    buffer_close(&filled);
    return !more;
}

void defaults_step(struct machine *machine, uint64_t room)
{
    struct buffer copy = {0}, position = {0};
    struct slice value, mount = slice_text(""), after = {0};
    int64_t left = (int64_t)room;
    uint64_t number = 0;
    if (!find(machine, &value))
        return;
    buffer_append(&copy, value.data, value.size);
    struct pack_reader reader = pack_reader_make(buffer_slice(&copy));
    if (pack_read_text(&reader, &mount) == STATUS_OK && pack_read_text(&reader, &after) == STATUS_OK)
        buffer_append(&position, after.data, after.size);
    struct slice maps = pack_rest(&reader);
    bool ended = true;
    while (ended && pack_read_u64(&reader, &number) == STATUS_OK)
        if ((ended = fill_map(machine, mount, (uint32_t)number, &position, &left))) {
            maps = pack_rest(&reader);
            buffer_clear(&position);
        }
    save(machine, mount, buffer_slice(&position), ended ? (struct slice){0} : maps);
    machine->catalog_version += ended; /* the readers of views stop filling, too */
    buffer_close(&copy);
    buffer_close(&position);
}
