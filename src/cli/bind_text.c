/* cli/bind_text.c - tidelock.text_file: reads text files (wire/plain_text.h). See cli/bind.h. */

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include <lauxlib.h>
#include <lua.h>

#include "base/check.h"
#include "base/checksum.h"
#include "cli/bind.h"
#include "wire/csv_pack.h"
#include "wire/json_read.h"
#include "wire/json_write.h"
#include "wire/pack.h"
#include "script/language/value.h"

enum { PIECE = 1 << 16, TEXT_MAX = 1 << 28 };

/* Returns what to say of a file that begins like a compressed one, or NULL. */
static const char *compressed(struct slice head)
{
    static const struct {
        const char *magic, *advice;
    } formats[] = {
        {"\037\213", "the file is compressed; pipe it through zcat"},
        {"\050\265\057\375", "the file is compressed; pipe it through zstdcat"},
        {"\3757zXZ", "the file is compressed; pipe it through xzcat"},
    };
    for (size_t i = 0; i < sizeof formats / sizeof formats[0]; i++) {
        const size_t size = strlen(formats[i].magic);
        if (head.size >= size && memcmp(head.data, formats[i].magic, size) == 0)
            return formats[i].advice;
    }
    /* The fourth byte of bzip2 is its level. */
    if (head.size >= 10 && memcmp(head.data, "BZh", 3) == 0 && memcmp(head.data + 4, "1AY&SY", 6) == 0)
        return "the file is compressed; pipe it through bzcat";
    return NULL;
}

/* compressed(the first bytes of a file) -> what to say; nil: it is not compressed */
static int text_compressed(lua_State *L)
{
    struct slice head = {0};
    head.data = (const uint8_t *)luaL_checklstring(L, 1, &head.size);
    lua_pushstring(L, compressed(head));
    return 1;
}

bool bind_text_read(const char *path, size_t most, struct buffer *text, struct plain_fault *fault)
{
    errno = 0;
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "rb");
    for (size_t got = 1; file != NULL && got > 0 && text->size <= most; text->size += got)
        got = fread(buffer_reserve(text, PIECE), 1, PIECE, file);
    const int error = file == NULL || ferror(file) != 0 ? errno : 0;
    if (file != NULL && file != stdin)
        fclose(file);
    *fault = (struct plain_fault){0};
    const char *advice = compressed(buffer_slice(text));
    if (error != 0)
        snprintf(fault->what, sizeof fault->what, "%s", strerror(error));
    else if (advice != NULL)
        snprintf(fault->what, sizeof fault->what, "%s", advice);
    else if (text->size > most)
        snprintf(fault->what, sizeof fault->what, "larger than %zu MiB", most >> 20);
    return fault->what[0] == 0 && plain_text(text, fault);
}

static int push_fault(lua_State *L, const char *name, const struct plain_fault *fault)
{
    lua_settop(L, 1);
    lua_pushnil(L);
    if (fault->line == 0) {
        lua_pushfstring(L, "cannot open %s: %s", name, fault->what);
        return 2;
    }
    struct buffer why = {};
    plain_explain(&why, name, fault);
    lua_pushlstring(L, (const char *)why.data, why.size);
    buffer_close(&why);
    lua_pushinteger(L, (lua_Integer)fault->line);
    return 3;
}

/* read(path) -> the text in UTF-8, where every line, the last one too, ends with \n; or nil, why: "cannot open PATH:
 * ...", or "PATH:LINE:COLUMN: what; what to do", and the line. `-` is standard input. */
static int text_read(lua_State *L)
{
    const char *path = luaL_checkstring(L, 1);
    struct buffer text = {};
    struct plain_fault fault;
    const bool good = bind_text_read(path, TEXT_MAX, &text, &fault);
    if (good)
        lua_pushlstring(L, (const char *)text.data, text.size);
    buffer_close(&text);
    return good ? 1 : push_fault(L, path, &fault);
}

/* plain(name, bytes, line) works like read, on bytes that the caller has read. They begin at `line`, by default 1. */
static int text_plain(lua_State *L)
{
    const char *name = luaL_checkstring(L, 1), *bytes = luaL_checkstring(L, 2);
    const uint32_t line = (uint32_t)luaL_optinteger(L, 3, 1);
    struct buffer text = {};
    struct plain_fault fault = {};
    buffer_append(&text, bytes, lua_objlen(L, 2));
    const bool good = plain_text(&text, &fault);
    if (good)
        lua_pushlstring(L, (const char *)text.data, text.size);
    buffer_close(&text);
    fault.line += line - 1;
    return good ? 1 : push_fault(L, name, &fault);
}

/* check(bytes, remedy) -> how many bytes at the start are text; and if others follow, their refusal (plain_check) */
static int text_check(lua_State *L)
{
    struct slice bytes = {};
    struct plain_fault fault;
    bytes.data = (const uint8_t *)luaL_checklstring(L, 1, &bytes.size);
    const size_t size = plain_check(bytes, luaL_checkstring(L, 2), &fault);
    lua_pushinteger(L, (lua_Integer)size);
    lua_pushstring(L, size < bytes.size ? fault.what : nullptr);
    return 2;
}

/* load(path) -> the function of a Lua file that only this process runs; or nil, why */
static int text_load(lua_State *L)
{
    const char *path = luaL_checkstring(L, 1);
    int results = text_read(L);
    if (results != 1)
        return results;
    size_t size = 0;
    const char *text = lua_tolstring(L, -1, &size);
    lua_pushfstring(L, "@%s", path);
    if (luaL_loadbufferx(L, text, size, lua_tostring(L, -1), "t") == 0)
        return 1;
    lua_pushnil(L);
    lua_insert(L, -2);
    return 2;
}

/* json(path) -> the value of a JSON file as MessagePack bytes; or nil, why, like read */
static int text_json(lua_State *L)
{
    const char *path = luaL_checkstring(L, 1);
    struct buffer text = {0};
    struct buffer value = {0};
    struct plain_fault fault;
    bool good = bind_text_read(path, TEXT_MAX, &text, &fault);
    if (good && json_to_pack(buffer_slice(&text), JSON_NULL_KEPT, NUMBER_LONG, &value) != NULL) {
        static const char must[] = "must be JSON: ";
        json_explain(buffer_slice(&text), JSON_NULL_KEPT, NUMBER_LONG, &fault);
        memmove(fault.what + sizeof must - 1, fault.what, sizeof fault.what - sizeof must);
        memcpy(fault.what, must, sizeof must - 1);
        good = false;
    }
    if (good)
        lua_pushlstring(L, (const char *)value.data, value.size);
    buffer_close(&text);
    buffer_close(&value);
    return good ? 1 : push_fault(L, path, &fault);
}

/* --- the inner loops of lua/internal/records/ --------------------------------------------------------------------------- */

/* Returns the place that argument 2 names in the string of argument 1. Like every Lua string, it has a 0 at *end. */
static const char *check_place(lua_State *L, const char **text, const char **end)
{
    size_t size = 0;
    *text = luaL_checklstring(L, 1, &size);
    *end = *text + size;
    const lua_Integer at = luaL_checkinteger(L, 2);
    luaL_argcheck(L, at >= 1 && (size_t)at <= size + 1, 2, "outside the text");
    return *text + at - 1;
}

/* Pushes the cell that the quote at `at` opens. Returns the place after its closing quote, or NULL if there is none. */
static const char *push_quoted(lua_State *L, const char *at, const char *end)
{
    luaL_Buffer cell;
    luaL_buffinit(L, &cell);
    for (const char *from = at + 1; (at = memchr(from, '"', (size_t)(end - from))) != NULL; from = at + 2) {
        luaL_addlstring(&cell, from, (size_t)(at - from) + (at[1] == '"'));
        if (at[1] != '"')
            break;
    }
    luaL_pushresult(&cell);
    return at != NULL ? at + 1 : NULL;
}

/* csv_row(text, at, separator, trim, plain) -> the cells, and the position after the line end, or #text + 2 if there is
 * none; or nil, the position of a faulty quoted cell, and whether it is closed. `trim` drops spaces around unquoted
 * cells. With `plain`, a quote is an ordinary character. */
static int text_csv_row(lua_State *L)
{
    const char *text, *end, *at = check_place(L, &text, &end);
    const char separator = *luaL_checkstring(L, 3);
    const bool trim = lua_toboolean(L, 4);
    const bool plain = lua_toboolean(L, 5);
    lua_createtable(L, 8, 0);
    for (int count = 1;; count++, at++) {
        const char *const first = at + strspn(at, " ");
        const bool quoted = *first == '"' && !plain;
        const char *const from = quoted ? push_quoted(L, first, end) : trim ? first : at;
        for (at = from; at != NULL && at < end && *at != separator && *at != '\n' && *at != '\r';)
            at++;
        const char *to = at;
        while ((trim || quoted) && to != from && to[-1] == ' ')
            to--;
        if (!quoted) {
            lua_pushlstring(L, from, (size_t)(to - from));
        } else if (from == NULL || to != from) {
            lua_pushnil(L);
            lua_pushinteger(L, first - text + 1);
            lua_pushboolean(L, from != NULL);
            return 3;
        }
        lua_rawseti(L, -2, count);
        if (at == end || *at != separator)
            break;
    }
    lua_pushinteger(L, at - text + 2 + (at[0] == '\r' && at[1] == '\n'));
    return 2;
}

/* csv_pack(text, at, separator, width, layout) -> the packed line and the position after it, or nothing (wire/csv_pack.h) */
static int text_csv_pack(lua_State *L)
{
    static struct buffer out; /* static, because Lua may raise an error */
    const char *text, *end, *at = check_place(L, &text, &end);
    struct slice layout;
    layout.data = (const uint8_t *)luaL_checklstring(L, 5, &layout.size);
    buffer_clear(&out);
    const size_t size = csv_pack_line(slice_make(at, (size_t)(end - at)), (uint8_t)*luaL_checkstring(L, 3),
                                      (size_t)luaL_checkinteger(L, 4), layout, &out);
    if (size == 0)
        return 0;
    lua_pushlstring(L, (const char *)out.data, out.size);
    lua_pushinteger(L, at + size - text + 1);
    return 2;
}

/* seen_keys(seen, packed list of rows) -> the places of the rows whose keys may have occurred before. `seen` collects their hashes. */
static int text_seen_keys(lua_State *L)
{
    struct slice rows, row, key;
    uint32_t count = 0, parts = 0;
    luaL_checktype(L, 1, LUA_TTABLE);
    rows.data = (const uint8_t *)luaL_checklstring(L, 2, &rows.size);
    struct pack_reader reader = pack_reader_make(rows);
    CHECK(pack_read_array(&reader, &count) == STATUS_OK);
    lua_newtable(L);
    for (uint32_t i = 1; i <= count; i++) {
        CHECK(pack_skip(&reader, PACK_SKIP_DEPTH, &row) == STATUS_OK);
        struct pack_reader fields = pack_reader_make(row);
        CHECK(pack_read_array(&fields, &parts) == STATUS_OK &&
              pack_skip(&fields, PACK_SKIP_DEPTH, &key) == STATUS_OK);
        const size_t head = key.data[0] == 0x91; /* [7] and 7 are the same key */
        const double hash = (double)(hash64(key.data + head, key.size - head) >> 11);
        lua_pushnumber(L, hash);
        lua_rawget(L, 1);
        if (lua_toboolean(L, -1)) {
            lua_pushinteger(L, i);
            lua_rawseti(L, -3, (int)lua_objlen(L, -3) + 1);
        }
        lua_pop(L, 1);
        lua_pushnumber(L, hash);
        lua_pushboolean(L, 1);
        lua_rawset(L, 1);
    }
    return 1;
}

/* json_end(text, at) -> the position after the value at `at`, or nil if the text ends first. It checks no syntax. */
static int text_json_end(lua_State *L)
{
    const char *text, *end, *at = check_place(L, &text, &end);
    const bool scalar = strchr("\"{[", *at) == NULL;
    bool quoted = false;
    for (size_t depth = 0; at < end; at++) {
        if (quoted && *at == '\\' && at + 1 < end)
            at++;
        else if (!scalar && *at == '"')
            quoted = !quoted;
        else if (!scalar && !quoted)
            depth += (size_t)((*at == '{' || *at == '[') - (*at == '}' || *at == ']'));
        if (scalar ? at + 1 < end && strchr(",]} \t\r\n", at[1]) != NULL : depth == 0 && !quoted) {
            lua_pushinteger(L, at - text + 2);
            return 1;
        }
    }
    return 0;
}

/* --- the inner loop of cells.export (lua/internal/cells.lua) ------------------------------------------------------------ */

/* Appends the cell for a packed value if its class is among `classes` (cell.CLASSES). Otherwise returns false. */
static bool append_cell(struct buffer *out, struct slice value, const char *classes)
{
    static const char class_of[PACK_MAP + 1] = {
        [PACK_NIL] = '-', [PACK_BOOLEAN] = 'b', [PACK_INT] = 'i', [PACK_FLOAT] = 'f'};
    struct pack_reader reader = pack_reader_make(value);
    struct pack_item item = {.number = 1};
    CHECK(pack_read(&reader, &item) == STATUS_OK);
    const double size = fabs(item.type == PACK_INT ? (double)item.integer : item.number);
    if (class_of[item.type] != 0)
        return size < 1e14 && (size >= 1e-4 || item.type == PACK_INT) &&
               strchr(classes, class_of[item.type]) != NULL &&
               (item.type == PACK_NIL || json_write(out, value) == STATUS_OK);
    const struct slice text = item.bytes;
    if (text.size == 0 || text.data[0] < '0' || strchr("=@[{", text.data[0]) != NULL || !pack_is_utf8(text))
        return false;
    enum { QUOTED = 1, ESCAPED = 2 /* or refused; Lua decides */ };
    static const uint8_t needs[256] = {['\0'] = ESCAPED, ['"'] = ESCAPED, [','] = QUOTED,  [';'] = QUOTED,
                                       ['|'] = QUOTED,   ['\t'] = QUOTED, ['\r'] = QUOTED, ['\n'] = QUOTED};
    size_t quotes = text.data[text.size - 1] == ' ';
    for (size_t i = 0; i < text.size; i++)
        quotes |= needs[text.data[i]];
    /* strspn stops at the row's expiry, at the latest. */
    const bool is_word =
        strspn((const char *)text.data, text.data[0] <= '9' ? "0123456789.,+-eE" : "trufalseTRUFALSE") < text.size;
    if (quotes >= ESCAPED || strchr(classes, is_word ? 'w' : 't') == NULL)
        return false;
    buffer_append(out, "\"", quotes);
    buffer_append(out, text.data, text.size);
    buffer_append(out, "\"", quotes);
    return true;
}

/* Puts a value into the cell that the layout has for the name on top of the stack. Returns false if it has none. */
static bool place(lua_State *L, struct slice *cells, struct slice value)
{
    lua_rawget(L, 2);
    cells[lua_tointeger(L, -1)] = value;
    const bool placed = !lua_isnil(L, -1);
    lua_pop(L, 1);
    return placed;
}

/* csv_lines(bytes, layout, write, line_end) -> the bytes of an incomplete last row, and the lines of the other rows
 * (tools/replay/map_export.h). layout[i] has the classes of column i, and write(i, key, item, expires) returns its other
 * cells. Column 1 is the key, but its `item` is the whole value. The layout also gives the column of each field by name, of
 * the expiry at `true` and of a whole value at `false`; 0 omits the part. A row with any other part goes to `write`. */
static int text_csv_lines(lua_State *L)
{
    static struct buffer out; /* static, because write may raise an error */
    struct slice rest = slice_make(luaL_checkstring(L, 1), lua_objlen(L, 1)), key, value, expires, name;
    const char *const line_end = luaL_checkstring(L, 4), *why = NULL;
    const int count = (int)lua_objlen(L, 2);
    struct slice *const cells = lua_newuserdata(L, (size_t)(count + 1) * sizeof *cells);
    buffer_clear(&out);
    for (struct pack_reader rows = pack_reader_make(rest);
         pack_skip(&rows, PACK_SKIP_DEPTH, &key) == STATUS_OK &&
         pack_skip(&rows, PACK_SKIP_DEPTH, &value) == STATUS_OK && pack_skip(&rows, 0, &expires) == STATUS_OK;
         rest = pack_rest(&rows)) {
        for (int i = 1; i <= count; i++)
            cells[i] = i == 1 ? value : slice_text("\xC0");
        struct pack_reader fields = pack_reader_make(value);
        lua_pushboolean(L, false);
        const bool whole = place(L, cells, value);
        bool fits = whole || pack_read_map(&fields, &(uint32_t){0}) == STATUS_OK;
        while (fits && !whole && pack_read_text(&fields, &name) == STATUS_OK) {
            lua_pushlstring(L, (const char *)name.data, name.size);
            fits = place(L, cells, pack_own_next(&fields));
        }
        lua_pushboolean(L, true);
        fits &= place(L, cells, expires) || *expires.data == 0xC0;
        for (int i = 1; i <= count; i++, lua_settop(L, 5)) {
            lua_rawgeti(L, 2, i);
            if (!fits || !append_cell(&out, i == 1 ? key : cells[i], lua_tostring(L, -1))) {
                lua_pushvalue(L, 3);
                lua_pushinteger(L, i);
                CHECK(value_push(L, key, &why) && value_push(L, cells[i], &why) && value_push(L, expires, &why));
                lua_call(L, 4, 1);
                buffer_append(&out, lua_tostring(L, -1), lua_objlen(L, -1));
            }
            buffer_append_text(&out, i < count ? "," : line_end);
        }
    }
    lua_pushlstring(L, (const char *)rest.data, rest.size);
    lua_pushlstring(L, (const char *)out.data, out.size);
    return 2;
}

int bind_text(struct lua_State *L)
{
    static const luaL_Reg functions[] = {{"read", text_read},
                                         {"plain", text_plain},
                                         {"check", text_check},
                                         {"load", text_load},
                                         {"json", text_json},
                                         {"csv_row", text_csv_row},
                                         {"json_end", text_json_end},
                                         {"seen_keys", text_seen_keys},
                                         {"csv_lines", text_csv_lines},
                                         {"csv_pack", text_csv_pack},
                                         {"compressed", text_compressed},
                                         {NULL, NULL}};
    lua_newtable(L);
    luaL_register(L, NULL, functions);
    return 1;
}
