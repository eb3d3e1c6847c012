/* tools/replay/changes.c - see tools/replay/changes.h. */
#include "tools/replay/changes.h"

#include <stdio.h>

#include "base/check.h"
#include "base/memory.h"
#include "machine/apply/sweep.h"
#include "machine/machine_private.h"
#include "rows/deadlines.h"
#include "rows/host_rows.h"
#include "tools/replay/write_notes.h"
#include "state/key.h"
#include "wire/pack.h"

struct map_name {
    uint32_t number;
    char mount[HOST_TEXT_BYTES];
    char map[HOST_TEXT_BYTES];
};

/* A timer or handler that has made the changes from..to - 1 of the undo list. */
struct part {
    tree_mark from, to;
    char what[160];
    size_t args_offset, args_size; /* in changes.args */
};

struct changes {
    struct buffer mount, map; /* empty: all rows */
    struct buffer keys[CHANGES_KEYS_MAX];
    size_t keys_count;
    uint32_t number;  /* of the watched map; 0: there is none now */
    uint32_t was;     /* the same before this entry */
    uint32_t renamed; /* the map to which this entry has given the watched name, or from which it has taken it */
    char renaming[2 * HOST_TEXT_BYTES + 4]; /* "OLD to NEW" */
    bool saw_map;
    enum changes_detail detail;
    bool lines;             /* this entry runs with them */
    bool in_row;            /* the last entry has changed a watched row, so the next one may, too */
    struct map_name *names; /* of all maps that there were: no number comes twice */
    size_t names_count, names_capacity;
    struct part *parts;
    size_t parts_count, parts_capacity;
    struct slice next_args;
    struct buffer args;
    struct buffer writes;
    struct buffer *kept; /* those from `oldest` to `end` - 1 wait */
    size_t oldest, end, kept_capacity;
    uint64_t kept_bytes, keep, count;
};

/* --- maps ----------------------------------------------------------------------------------------------------------------- */

/* Calls `each` for the maps that modules have; not for indexes, and not for what deploys have left. */
static void each_map(struct tree *tree, void (*each)(void *context, const struct map_name *name), void *context)
{
    struct tree_cursor *cursor = row_cursor(tree, HOST_MAPS, (struct slice){0});
    struct slice key;
    struct slice value;
    while (tree_cursor_next(cursor, &key, &value)) {
        struct pack_reader reader = pack_reader_make(value);
        struct map_name name;
        uint64_t number = 0;
        CHECK(host_texts(key, name.mount, name.map) && pack_read_u64(&reader, &number) == STATUS_OK);
        name.number = (uint32_t)number;
        if (!sweep_is_old(name.map) && strchr(name.map, INDEX_MARK) == NULL)
            each(context, &name);
    }
    tree_cursor_close(cursor);
}

static struct map_name *find_name(const struct changes *changes, uint32_t number)
{
    for (size_t i = 0; i < changes->names_count; i++)
        if (changes->names[i].number == number)
            return &changes->names[i];
    return NULL;
}

static bool is_watched_name(const struct changes *changes, const struct map_name *name)
{
    return slice_equal(slice_text(name->mount), buffer_slice(&changes->mount)) &&
           slice_equal(slice_text(name->map), buffer_slice(&changes->map));
}

static void learn_name(void *context, const struct map_name *name)
{
    struct changes *changes = context;
    struct map_name *known = find_name(changes, name->number);
    if (known == NULL) {
        MEM_RESERVE(changes->names, changes->names_capacity, changes->names_count + 1);
        known = &changes->names[changes->names_count++];
    } else if (is_watched_name(changes, known) != is_watched_name(changes, name)) {
        changes->renamed = name->number;
        snprintf(changes->renaming, sizeof changes->renaming, "%s to %s", known->map, name->map);
    }
    *known = *name;
    if (is_watched_name(changes, name))
        changes->number = name->number;
}

static void learn_names(struct machine *machine)
{
    machine->changes->number = 0;
    each_map(machine->tree, learn_name, machine->changes);
    machine->changes->saw_map |= machine->changes->number != 0;
}

struct map_list {
    struct buffer names;
    uint32_t count;
};

static void list_name(void *context, const struct map_name *name)
{
    struct map_list *list = context;
    char text[2 * HOST_TEXT_BYTES];
    snprintf(text, sizeof text, "%s.%s", name->mount, name->map);
    pack_text(&list->names, slice_text(text));
    list->count++;
}

void machine_pack_maps(const struct machine *machine, struct buffer *out)
{
    struct map_list list = {0};
    each_map(machine->tree, list_name, &list);
    pack_array(out, list.count);
    buffer_append(out, list.names.data, list.names.size);
    buffer_close(&list.names);
}

/* --- watching --------------------------------------------------------------------------------------------------------------- */

static void changes_free(struct machine *machine)
{
    struct changes *changes = machine->changes;
    if (changes == NULL)
        return;
    vm_note_writes(machine->vm, false);
    write_notes_free(machine->vm);
    for (size_t i = 0; i < changes->keys_count; i++)
        buffer_close(&changes->keys[i]);
    for (size_t i = changes->oldest; i < changes->end; i++)
        buffer_close(&changes->kept[i]);
    buffer_close(&changes->mount);
    buffer_close(&changes->map);
    buffer_close(&changes->args);
    buffer_close(&changes->writes);
    mem_free(changes->names);
    mem_free(changes->parts);
    mem_free(changes->kept);
    mem_free(changes);
    machine->changes = NULL;
}

void machine_set_detail(struct machine *machine, enum changes_detail detail)
{
    if (machine->changes != NULL)
        machine->changes->detail = detail;
}

uint64_t machine_changes_count(const struct machine *machine)
{
    return machine->changes != NULL ? machine->changes->count : 0;
}

bool machine_changes_saw_map(const struct machine *machine)
{
    return machine->changes != NULL && machine->changes->saw_map;
}

/* Makes the tree's key of a watched row, in the map with this number. */
static struct slice tree_key(struct buffer *key, uint32_t number, const struct buffer *watched)
{
    buffer_clear(key);
    row_number_write(buffer_reserve(key, ROW_NUMBER_BYTES), number);
    key->size = ROW_NUMBER_BYTES;
    buffer_append(key, watched->data, watched->size);
    return buffer_slice(key);
}

bool machine_has_watched_row(const struct machine *machine)
{
    const struct changes *changes = machine->changes;
    struct buffer key = {0};
    struct slice value;
    bool has = false;
    for (size_t i = 0; changes != NULL && changes->number != 0 && i < changes->keys_count && !has; i++)
        has = tree_get(machine->tree, tree_key(&key, changes->number, &changes->keys[i]), &value) &&
              deadline_split(&value) > machine->now_ms;
    buffer_close(&key);
    return has;
}

static void drop_oldest(struct changes *changes)
{
    changes->kept_bytes -= changes->kept[changes->oldest].capacity;
    buffer_close(&changes->kept[changes->oldest++]);
    if (changes->oldest < changes->end - changes->oldest)
        return;
    changes->end -= changes->oldest;
    memmove(changes->kept, changes->kept + changes->oldest, changes->end * sizeof *changes->kept);
    changes->oldest = 0;
}

bool machine_take_change(struct machine *machine, struct buffer *out)
{
    struct changes *changes = machine->changes;
    if (changes == NULL || changes->oldest == changes->end)
        return false;
    buffer_append(out, changes->kept[changes->oldest].data, changes->kept[changes->oldest].size);
    drop_oldest(changes);
    return true;
}

/* --- while an entry runs ------------------------------------------------------------------------------------------------------ */

/* One change of a row, as the tree stores its values. NULL data: there is no row. */
struct write {
    struct slice key, before, after;
    bool renames; /* the row stays, and its map gets another name */
};

/* True if the change at `at` of the undo list has made a watched row another. */
static bool is_watched(const struct machine *machine, tree_mark at, struct write *write)
{
    const struct changes *changes = machine->changes;
    *write = (struct write){0};
    (void)tree_change(machine->tree, at, &write->key, &write->before);
    const uint32_t number = row_number(write->key);
    bool watched = changes->mount.size == 0 && find_name(changes, number) != NULL;
    if (number >= USER_MAPS_FIRST && (number == changes->number || number == changes->was))
        for (size_t i = 0; i < changes->keys_count && !watched; i++)
            watched = slice_equal(row_key(write->key), buffer_slice(&changes->keys[i]));
    if (!watched)
        return false;
    (void)tree_change_after(machine->tree, at, &write->after);
    return !slice_equal(write->before, write->after);
}

static void begin_run(struct machine *machine, bool lines)
{
    struct changes *changes = machine->changes;
    changes->lines = lines;
    changes->parts_count = 0;
    buffer_clear(&changes->args);
    vm_note_writes(machine->vm, lines);
}

static void changes_begin(struct machine *machine, const struct entry *entry)
{
    struct changes *changes = machine->changes;
    const bool repeats = (entry->kind == ENTRY_COMMAND || entry->kind == ENTRY_BATCH) && !machine->debugged;
    changes->was = changes->number;
    changes->renamed = 0;
    begin_run(machine, changes->detail == CHANGES_LINES && (!repeats || changes->in_row));
}

static bool changes_want_lines(struct machine *machine)
{
    struct write write;
    if (machine->changes->lines || machine->changes->detail != CHANGES_LINES)
        return false;
    for (tree_mark at = 0; at < tree_savepoint(machine->tree); at++) {
        if (is_watched(machine, at, &write)) {
            begin_run(machine, true);
            return true;
        }
    }
    return false;
}

static void changes_note_args(struct machine *machine, struct slice args)
{
    machine->changes->next_args = args;
}

static void changes_note_part(struct machine *machine, const char *what, size_t from)
{
    struct changes *changes = machine->changes;
    struct part part = {.from = from,
                        .to = tree_savepoint(machine->tree),
                        .args_offset = changes->args.size,
                        .args_size = changes->next_args.size};
    snprintf(part.what, sizeof part.what, "%s", what);
    buffer_append(&changes->args, changes->next_args.data, changes->next_args.size);
    MEM_RESERVE(changes->parts, changes->parts_capacity, changes->parts_count + 1);
    changes->parts[changes->parts_count++] = part;
}

/* --- after an entry ------------------------------------------------------------------------------------------------------------ */

static void pack_value(struct pack_fields fields, const char *name, struct slice value)
{
    char field[32];
    if (value.size == 0)
        return;
    const uint64_t deadline_ms = deadline_split(&value);
    const uint64_t version = write_take_version(&value);
    pack_bin(pack_put(fields, name), value);
    if (deadline_ms != DEADLINE_NEVER) {
        snprintf(field, sizeof field, "%s_expires", name);
        pack_put_u64(fields, field, deadline_ms);
    }
    if (version != 0) {
        snprintf(field, sizeof field, "%s_version", name);
        pack_put_u64(fields, field, version);
    }
}

void machine_pack_watched_rows(const struct machine *machine, struct buffer *out)
{
    const struct changes *changes = machine->changes;
    struct buffer rows = {0};
    struct buffer key = {0};
    struct slice value;
    uint32_t count = 0;
    for (size_t i = 0; changes != NULL && changes->number != 0 && i < changes->keys_count; i++) {
        if (!tree_get(machine->tree, tree_key(&key, changes->number, &changes->keys[i]), &value))
            continue;
        const struct pack_fields fields = pack_fields(&rows);
        buffer_clear(&key);
        row_key_pack(&key, buffer_slice(&changes->keys[i]));
        pack_bin(pack_put(fields, "key"), buffer_slice(&key));
        pack_value(fields, "after", value);
        count++;
    }
    pack_array(out, count);
    buffer_append(out, rows.data, rows.size);
    buffer_close(&rows);
    buffer_close(&key);
}

static void pack_place(const struct machine *machine, const struct write_place *place, struct pack_fields fields)
{
    struct slice bundle = {0};
    char text[200];
    if (place != NULL)
        pack_put_boolean(fields, "by_service",
                         true); /* a write that ctx.state makes after the function has returned has no line */
    if (place != NULL && (machine->entry->kind == ENTRY_BATCH || machine->entry->kind == ENTRY_IMPORT))
        pack_put_u64(fields, "call", place->call);
    pack_array(pack_put(fields, "lines"), place != NULL ? (uint32_t)place->count : 0);
    if (place == NULL || place->count == 0)
        return;
    (void)host_get(machine->tree, HOST_BUNDLES, slice_text(place->mount), slice_make(NULL, 0), &bundle);
    unsigned first = 0;
    const struct slice code = write_find_code(place, bundle, &first);
    for (size_t i = 0; i < place->count; i++) {
        snprintf(text, sizeof text, "%s:%u", place->lines[i].file, i == 0 ? first : place->lines[i].number);
        pack_name(fields.out, text);
    }
    if (code.size > 0)
        pack_put_text(fields, "code", code);
}

static void pack_part(const struct changes *changes, tree_mark at, struct pack_fields fields)
{
    for (size_t i = 0; i < changes->parts_count; i++) {
        const struct part *part = &changes->parts[i];
        if (at < part->from || at >= part->to)
            continue;
        pack_put_string(fields, "part", part->what);
        if (part->args_size > 0)
            pack_bin(pack_put(fields, "part_args"),
                     slice_make(changes->args.data + part->args_offset, part->args_size));
        return;
    }
}

static bool drops_map(const struct changes *changes)
{
    return changes->was != 0 && changes->was != changes->number && changes->was != changes->renamed;
}

static bool adds_defaults(const struct machine *machine, const char *mount, const struct write *write)
{
    struct buffer filled = {0};
    const bool adds = write->before.size > 0 &&
                      vm_fill_row(machine->vm, slice_text(mount), write->key, write->before, &filled) &&
                      slice_equal(buffer_slice(&filled), write->after);
    buffer_close(&filled);
    return adds;
}

/* Adds a write to those of this entry; `at` is its place in the undo list. */
static void pack_write(struct machine *machine, tree_mark at, const struct write *write)
{
    struct changes *changes = machine->changes;
    const struct pack_fields fields = pack_fields(&changes->writes);
    const struct map_name *name = find_name(changes, row_number(write->key));
    struct buffer key = {0};
    row_key_pack(&key, row_key(write->key));
    pack_put_string(fields, "mount", name->mount);
    pack_put_string(fields, "map", name->map);
    pack_bin(pack_put(fields, "key"), buffer_slice(&key));
    buffer_close(&key);
    pack_value(fields, "before", write->before);
    pack_value(fields, "after", write->after);
    const struct write_place *place = vm_find_write(machine->vm, at, write->key);
    pack_place(machine, place, fields);
    if (write->renames) {
        pack_put_string(fields, "renamed", changes->renaming);
    } else if (place == NULL && name->number == changes->was && drops_map(changes)) {
        pack_put_boolean(fields, "dropped", true);
    } else if (place == NULL && adds_defaults(machine, name->mount, write)) {
        pack_put_boolean(fields, "defaults", true);
    }
    pack_part(changes, at, fields);
}

static bool get_before_entry(struct tree *tree, struct slice key, struct slice *value)
{
    struct slice changed;
    for (tree_mark at = 0; at < tree_savepoint(tree); at++) {
        const bool existed = tree_change(tree, at, &changed, value);
        if (slice_equal(changed, key))
            return existed;
    }
    return tree_get(tree, key, value);
}

/* The entry has dropped or renamed this map, which touches no row. A dropped map's rows are gone for the service, though
 * later entries remove them. */
static uint32_t pack_map_change(struct machine *machine, uint32_t number)
{
    const struct changes *changes = machine->changes;
    struct buffer key = {0};
    uint32_t count = 0;
    for (size_t i = 0; i < changes->keys_count; i++) {
        struct write write = {.key = tree_key(&key, number, &changes->keys[i])};
        write.renames = number == changes->renamed;
        if (!(write.renames ? get_before_entry(machine->tree, write.key, &write.before)
                            : tree_get(machine->tree, write.key, &write.before)))
            continue;
        if (write.renames)
            write.after = write.before;
        pack_write(machine, tree_savepoint(machine->tree), &write);
        count++;
    }
    buffer_close(&key);
    return count;
}

/* Returns an entry's payload without the code or the secret in it. */
static struct slice payload_shown(const struct entry *entry)
{
    struct pack_reader reader = pack_reader_make(entry->payload);
    struct slice facts = {0};
    if (entry->kind == ENTRY_DEPLOY || entry->kind == ENTRY_RUNTIME)
        return pack_skip(&reader, PACK_DEPTH_MAX, &facts) == STATUS_OK ? facts : (struct slice){0};
    return entry->kind == ENTRY_BUNDLE ? facts : entry->payload;
}

static void keep(struct machine *machine, const struct entry *entry, uint32_t writes)
{
    struct changes *changes = machine->changes;
    const bool whole = changes->detail != CHANGES_INDEXES;
    struct buffer out = {0};
    const struct pack_fields fields = pack_fields(&out);
    pack_put_u64(fields, "index", entry->index);
    pack_put_u64(fields, "stamp", machine->now_ms);
    pack_put_string(fields, "kind", entry_kind_name(entry->kind));
    if (whole) {
        pack_bin(pack_put(fields, "payload"), payload_shown(entry));
        pack_array(pack_put(fields, "writes"), writes);
        buffer_append(&out, changes->writes.data, changes->writes.size);
    }
    MEM_RESERVE(changes->kept, changes->kept_capacity, changes->end + 1);
    changes->kept[changes->end++] = out;
    changes->kept_bytes += out.capacity;
    changes->count++;
    while (changes->end - changes->oldest > (changes->kept_bytes > CHANGES_BYTES_MAX ? 1 : changes->keep))
        drop_oldest(changes);
}

static bool maps_differ(const struct tree *tree)
{
    struct slice key;
    struct slice before;
    for (tree_mark at = 0; at < tree_savepoint(tree); at++) {
        (void)tree_change(tree, at, &key, &before);
        if (row_number(key) == HOST_MAPS)
            return true;
    }
    return false;
}

static void changes_end(struct machine *machine, const struct entry *entry)
{
    struct changes *changes = machine->changes;
    struct write write;
    uint32_t writes = 0;
    if (maps_differ(machine->tree))
        learn_names(machine);
    buffer_clear(&changes->writes);
    if (changes->renamed != 0)
        writes += pack_map_change(machine, changes->renamed);
    for (tree_mark at = 0; at < tree_savepoint(machine->tree); at++) {
        if (!is_watched(machine, at, &write))
            continue;
        if (changes->detail != CHANGES_INDEXES)
            pack_write(machine, at, &write);
        writes++;
    }
    if (drops_map(changes))
        writes += pack_map_change(machine, changes->was);
    changes->in_row = writes > 0;
    if (writes > 0)
        keep(machine, entry, writes);
    if (changes->lines)
        begin_run(machine, false); /* queries run between entries */
}

bool machine_watch_changes(struct machine *machine, const struct changes_rows *rows, uint64_t keep)
{
    static const struct change_hooks hooks = {.begin = changes_begin,
                                              .want_lines = changes_want_lines,
                                              .note_args = changes_note_args,
                                              .note_part = changes_note_part,
                                              .end = changes_end,
                                              .free = changes_free};
    changes_free(machine);
    machine->change_hooks = &hooks;
    struct changes *changes = machine->changes = mem_zalloc(1, sizeof *changes);
    changes->keep = keep;
    changes->detail = CHANGES_LINES;
    buffer_append(&changes->mount, rows->mount.data, rows->mount.size);
    buffer_append(&changes->map, rows->map.data, rows->map.size);
    learn_names(machine);
    if (rows->keys.size == 0)
        return true;
    for (struct pack_reader reader = pack_reader_make(rows->keys); reader.at < reader.end;) {
        if (changes->keys_count == CHANGES_KEYS_MAX ||
            !row_key_unpack(&reader, false, &changes->keys[changes->keys_count++])) {
            changes_free(machine);
            return false;
        }
    }
    return true;
}
