/* script/host/stored_names.c - lists the names that rows store, and describes what they stand for. See script/host/stored_names.h. */
#include "script/host/stored_names.h"

#include "base/check.h"
#include "rows/host_rows.h"
#include "script/host/constants.h"
#include "script/host/graph.h"
#include "script/host/map_loop.h"
#include "script/language/paths.h"
#include "state/tree.h"
#include "wire/pack.h"

/* --- the names in rows --- */

struct listing {
    struct row_set seen;
    struct buffer names;
};

static bool is_text(const struct pack_item *item)
{
    return item->type == PACK_STR || item->type == PACK_BIN;
}

static bool is_tag_of_name(const struct pack_item *key)
{
    return is_text(key) &&
           (slice_equal(key->bytes, slice_text("%const")) || slice_equal(key->bytes, slice_text("%class")));
}

/* Reads one value of a stored form into *item, and lists the names within it. The depth of rows is limited when they are stored. */
static void read_value(struct listing *listing, struct pack_reader *reader, struct pack_item *item)
{
    struct pack_item key, value;
    CHECK(pack_read(reader, item) == STATUS_OK);
    for (uint32_t i = 0; item->type == PACK_ARRAY && i < item->count; i++)
        read_value(listing, reader, &value);
    for (uint32_t i = 0; item->type == PACK_MAP && i < item->count; i++) {
        read_value(listing, reader, &key);
        read_value(listing, reader, &value);
        const bool is_name = is_tag_of_name(&key) && is_text(&value) && value.bytes.size <= PATHS_BYTES_MAX;
        if (is_name && row_set_add(&listing->seen, value.bytes))
            pack_text(&listing->names, value.bytes);
    }
}

static void read_row(struct listing *listing, struct slice row)
{
    struct pack_item item;
    (void)deadline_split(&row);
    if (!row_is_marked(row))
        return;
    struct pack_reader reader = pack_reader_make(row);
    if (!graph_is_converted(row)) { /* it has the mark and the version of upgrade_row */
        reader.at += ROW_MARK_BYTES;
        read_value(listing, &reader, &item);
    }
    if (graph_is_converted(pack_rest(&reader)))
        read_value(listing, &reader, &item);
}

void vm_list_stored_names(const struct vm *vm, struct slice mount_name, struct buffer *out)
{
    const struct vm_mount *mount = vm_mount_find(vm, mount_name);
    struct listing listing = {0};
    struct buffer lo = {0}, hi = {0};
    struct slice key, row;
    for (size_t i = 0; mount != NULL && i < mount->maps_count; i++) {
        row_bounds(mount->maps[i].number, &lo, &hi);
        struct tree_cursor *rows = tree_cursor_open(vm->tree, buffer_slice(&lo), buffer_slice(&hi), false);
        while (tree_cursor_next(rows, &key, &row))
            read_row(&listing, row);
        tree_cursor_close(rows);
    }
    pack_array(out, (uint32_t)listing.seen.count);
    buffer_append(out, listing.names.data, listing.names.size);
    row_set_close(&listing.seen);
    buffer_close(&listing.names);
    buffer_close(&lo);
    buffer_close(&hi);
}

/* --- their values --- */

struct describing {
    const struct vm_mount *mount;
    struct slice names;
    struct buffer *out;
};

static struct slice text_at(lua_State *L, int at)
{
    struct slice text;
    text.data = (const uint8_t *)lua_tolstring(L, at, &text.size);
    return text;
}

/* Appends a map of the fields of the value at `value` that have this type. */
static void pack_fields_of_type(lua_State *L, int value, int type, struct buffer *out)
{
    const struct pack_fields fields = pack_fields(out);
    for (lua_pushnil(L); lua_istable(L, value) && lua_next(L, value) != 0; lua_settop(L, value + 1)) {
        lua_pushvalue(L, value + 1); /* lua_tostring changes a number */
        if (lua_isstring(L, -1) && lua_type(L, -2) == type) {
            const struct slice text = text_at(L, -2);
            pack_text(pack_put_key(fields, slice_text(lua_tostring(L, -1))), text);
        }
    }
    lua_settop(L, value);
}

static void describe_value(lua_State *L, const struct vm_mount *mount, const char *name, int value,
                           struct buffer *out)
{
    const struct pack_fields facts = pack_fields(out);
    pack_put_boolean(facts, "is_stated", constants_is_stated(L, mount, name));
    pack_put_string(facts, "name", constants_name_of(L, mount, value));
    pack_fields_of_type(L, value, LUA_TNUMBER, pack_put(facts, "numbers"));
    pack_fields_of_type(L, value, LUA_TSTRING, pack_put(facts, "strings"));
}

static int describe_constants(lua_State *L)
{
    const struct describing *describing = lua_touserdata(L, 1);
    const int names = 2, value = 3;
    const struct pack_fields described = pack_fields(describing->out);
    const int count = constants_push_names(L, describing->mount, describing->names);
    for (int i = 1; i <= count; i++, lua_settop(L, names)) {
        lua_rawgeti(L, names, i);
        const struct slice name = text_at(L, value);
        constants_resolve(L, describing->mount);
        if (!lua_isnil(L, value))
            describe_value(L, describing->mount, (const char *)name.data, value, pack_put_key(described, name));
    }
    return 0;
}

enum vm_outcome vm_describe_constants(struct vm *vm, struct slice mount, struct slice names, struct buffer *out)
{
    struct describing describing = {vm_mount_find(vm, mount), names, out};
    const int status = lua_cpcall(vm->L, describe_constants, &describing);
    lua_settop(vm->L, 0);
    return status == 0 ? VM_OK : VM_PARK;
}
