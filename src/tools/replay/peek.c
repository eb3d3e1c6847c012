/* tools/replay/peek.c - see tools/replay/peek.h. */
#include "tools/replay/peek.h"

#include <math.h>
#include <stdio.h>

#include "script/host/map.h"
#include "wire/json_write.h"
#include "wire/pack.h"

struct walk {
    lua_State *L;
    const void *around[PEEK_DEPTH_MAX]; /* the tables that it is in */
    unsigned depth, depth_max;
    unsigned fields_left;
};

static void pack_kind(struct buffer *out, const char *kind, uint32_t more)
{
    pack_array(out, 1 + more);
    pack_name(out, kind);
}

static void pack_other(struct buffer *out, const char *text)
{
    pack_kind(out, "other", 1);
    pack_text(out, slice_text(text));
}

static void pack_string(struct buffer *out, struct slice text)
{
    pack_kind(out, "string", 2);
    pack_text(out, slice_make(text.data, text.size < PEEK_TEXT_BYTES ? text.size : PEEK_TEXT_BYTES));
    pack_u64(out, text.size);
}

static void pack_real(struct buffer *out, double number)
{
    if (!isfinite(number)) {
        pack_other(out, isnan(number) ? "nan" : number > 0 ? "inf" : "-inf");
        return;
    }
    pack_kind(out, "number", 1);
    pack_number(out, number);
}

/* The text at `at`, which must be one: a number would be converted. */
static struct slice text_at(lua_State *L, int at)
{
    struct slice text;
    text.data = (const uint8_t *)lua_tolstring(L, at, &text.size);
    return text;
}

/* --- ctx -------------------------------------------------------------------------------------------------------------- */

static bool is_ctx(lua_State *L)
{
    const bool found = lua_istable(L, -1) && luaL_getmetafield(L, -1, "__ctx") != 0;
    if (found)
        lua_pop(L, 1);
    return found;
}

static void pack_as_json(struct buffer *out, struct slice value)
{
    struct buffer json = {0};
    const bool written = json_write(&json, value) == STATUS_OK;
    pack_kind(out, "other", 1);
    pack_text(out, written ? buffer_slice(&json) : slice_text("table"));
    buffer_close(&json);
}

/* Appends a field of ctx. False: it has none of this name, or one that is no plain value. */
static bool pack_ctx_field(const struct vm_entry *entry, struct slice name, struct buffer *out)
{
    if (slice_equal(name, slice_text("index")))
        pack_real(out, (double)entry->index);
    else if (slice_equal(name, slice_text("now")))
        pack_real(out, (double)entry->now_ms);
    else if (slice_equal(name, slice_text("term")))
        pack_real(out, (double)entry->term);
    else if (slice_equal(name, slice_text("session")) && entry->session.size > 0)
        pack_string(out, entry->session);
    else if (slice_equal(name, slice_text("user")) && entry->user.size > 0)
        pack_string(out, entry->user);
    else if (slice_equal(name, slice_text("claims")) && entry->claims.size > 0)
        pack_as_json(out, entry->claims);
    else
        return false;
    return true;
}

static void pack_ctx(const struct vm_entry *entry, struct buffer *out)
{
    static const char *const names[] = {"index", "now", "session", "term", "user", "claims"};
    struct buffer fields = {0};
    uint32_t count = 0;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const size_t before = fields.size;
        pack_string(&fields, slice_text(names[i]));
        if (pack_ctx_field(entry, slice_text(names[i]), &fields))
            count++;
        else
            fields.size = before;
    }
    pack_kind(out, "ctx", 2);
    pack_u64(out, count);
    pack_array(out, 2 * count);
    buffer_append(out, fields.data, fields.size);
    buffer_close(&fields);
}

/* --- values ----------------------------------------------------------------------------------------------------------- */

static void pack_top(struct walk *walk, struct buffer *out);

static void pack_table(struct walk *walk, struct buffer *out)
{
    lua_State *L = walk->L;
    const int table = lua_gettop(L);
    const bool opens = walk->depth < walk->depth_max;
    struct buffer fields = {0};
    uint64_t count = 0;
    uint32_t shown = 0;
    for (unsigned i = 0; i < walk->depth; i++) {
        if (walk->around[i] == lua_topointer(L, table)) {
            pack_other(out, "cycle");
            return;
        }
    }
    if (opens)
        walk->around[walk->depth++] = lua_topointer(L, table);
    for (lua_pushnil(L); lua_next(L, table) != 0; lua_pop(L, 1), count++) {
        if (!opens || walk->fields_left == 0)
            continue;
        walk->fields_left--;
        shown++;
        lua_pushvalue(L, -2);
        if (lua_istable(L, -1))
            pack_other(&fields, "table");
        else
            pack_top(walk, &fields);
        lua_pop(L, 1);
        pack_top(walk, &fields);
    }
    walk->depth -= opens;
    pack_kind(out, "table", 2);
    pack_u64(out, count);
    pack_array(out, 2 * shown);
    buffer_append(out, fields.data, fields.size);
    buffer_close(&fields);
}

static void pack_object(lua_State *L, struct buffer *out)
{
    char text[MAP_NAME_BYTES + LUA_IDSIZE];
    const struct map *map = luaL_testudata(L, -1, MAP_TYPE);
    if (map == NULL)
        map = luaL_testudata(L, -1, INDEXED_TYPE);
    if (map != NULL) {
        snprintf(text, sizeof text, "map %s", map->name);
    } else if (lua_isfunction(L, -1) && !lua_iscfunction(L, -1)) {
        lua_Debug function;
        lua_pushvalue(L, -1);
        lua_getinfo(L, ">S", &function);
        snprintf(text, sizeof text, "function %s:%d", function.short_src, function.linedefined);
    } else {
        snprintf(text, sizeof text, "%s", luaL_typename(L, -1));
    }
    pack_other(out, text);
}

static void pack_top(struct walk *walk, struct buffer *out)
{
    lua_State *L = walk->L;
    const int type = lua_type(L, -1);
    if (type == LUA_TNIL) {
        pack_kind(out, "nil", 0);
    } else if (type == LUA_TBOOLEAN) {
        pack_kind(out, "boolean", 1);
        pack_boolean(out, lua_toboolean(L, -1) != 0);
    } else if (type == LUA_TNUMBER) {
        pack_real(out, lua_tonumber(L, -1));
    } else if (type == LUA_TSTRING) {
        pack_string(out, text_at(L, -1));
    } else if (is_ctx(L)) {
        pack_ctx(&vm_of(L)->entry, out);
    } else if (type == LUA_TTABLE) {
        pack_table(walk, out);
    } else {
        pack_object(L, out);
    }
}

void peek_pack(lua_State *L, unsigned depth, struct buffer *out)
{
    struct walk walk = {
        .L = L, .depth_max = depth < PEEK_DEPTH_MAX ? depth : PEEK_DEPTH_MAX, .fields_left = PEEK_FIELDS_MAX};
    pack_top(&walk, out);
}

/* --- paths ------------------------------------------------------------------------------------------------------------ */

static bool is_key(lua_State *L, int at, const struct pack_item *key)
{
    const int type = lua_type(L, at);
    if (key->type == PACK_STR || key->type == PACK_BIN)
        return type == LUA_TSTRING && slice_equal(text_at(L, at), key->bytes);
    if (key->type == PACK_BOOLEAN)
        return type == LUA_TBOOLEAN && (lua_toboolean(L, at) != 0) == key->boolean;
    return type == LUA_TNUMBER &&
           lua_tonumber(L, at) == (key->type == PACK_INT ? (double)key->integer : key->number);
}

/* Replaces the value at the top by its field, or by nil. It searches, because a lookup would make a Lua text of the
 * key [-1, +1]. */
static void enter_field(lua_State *L, const struct pack_item *key)
{
    const int table = lua_gettop(L);
    lua_pushnil(L);
    while (lua_istable(L, table) && lua_next(L, table) != 0 && !is_key(L, -2, key))
        lua_pop(L, 1);
    if (lua_gettop(L) == table)
        lua_pushnil(L);
    lua_replace(L, table);
    lua_settop(L, table);
}

void peek_pack_at(lua_State *L, struct slice keys, struct buffer *out)
{
    struct pack_reader reader = pack_reader_make(keys);
    struct pack_item key = {0};
    while (pack_read(&reader, &key) == STATUS_OK) {
        /* Reading ctx.state would open a row and charge the call, and nil would be a wrong answer. */
        if (is_ctx(L) ? key.type == PACK_STR && slice_is(key.bytes, "state") : lua_isuserdata(L, -1)) {
            pack_other(out, "not visible here; print a local that has the value");
            return;
        }
        if (is_ctx(L) && key.type == PACK_STR && pack_rest(&reader).size == 0 &&
            pack_ctx_field(&vm_of(L)->entry, key.bytes, out))
            return;
        enter_field(L, &key);
    }
    peek_pack(L, PEEK_DEPTH_MAX, out);
}
