/* cli/bind_text.c - tidelock.text_file: text files in the forms in which people save them. See cli/bind.h,
 * cli/bind.h. */

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include <lauxlib.h>
#include <lua.h>

#include "base/trace.h"
#include "cli/bind.h"
#include "wire/json_read.h"
#include "script/module/source.h"

enum { PIECE = 1 << 16, TEXT_MAX = 1 << 28 };

bool bind_text_read(const char *path, size_t most, enum plain_bytes bytes, struct buffer *text,
                    struct plain_fault *fault)
{
    errno = 0;
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "rb");
    for (size_t got = 1; file != NULL && got > 0 && text->size <= most; text->size += got)
        got = fread(buffer_reserve(text, PIECE), 1, PIECE, file);
    const int error = file == NULL || ferror(file) != 0 ? errno : 0;
    if (file != NULL && file != stdin)
        fclose(file);
    *fault = (struct plain_fault){0};
    if (error != 0)
        snprintf(fault->what, sizeof fault->what, "%s", strerror(error));
    else if (text->size > most)
        snprintf(fault->what, sizeof fault->what, "larger than %zu MiB", most >> 20);
    return fault->what[0] == 0 && plain_text(text, bytes, fault);
}

static int push_fault(lua_State *L, const char *name, const struct plain_fault *fault)
{
    lua_settop(L, 1);
    lua_pushnil(L);
    if (fault->line == 0) {
        lua_pushfstring(L, "cannot open %s: %s", name, fault->what);
        return 2;
    }
    lua_pushfstring(L, "%s:%d:%d: %s", name, (int)fault->line, (int)fault->column, fault->what);
    lua_pushinteger(L, (lua_Integer)fault->line);
    return 3;
}

/* Reads a Lua file as bind_text_read does (script/module/source.h). */
static bool bind_text_source(const char *path, size_t most, struct buffer *text, struct plain_fault *fault)
{
    return bind_text_read(path, most, PLAIN_ANY, text, fault) && source_plain(text, fault);
}

bool bind_text_script(const char *path, size_t most, struct buffer *text, struct plain_fault *fault)
{
    static char told[512]; /* the last warning: a run over many seeds reads the same file again and again */
    char line[LOG_LINE_BYTES];
    if (!bind_text_read(path, most, PLAIN_ANY, text, fault))
        return false;
    if (source_plain(text, fault) || strncmp(told, path, sizeof told - 1) == 0)
        return true;
    snprintf(told, sizeof told, "%s", path);
    const int size = snprintf(line, sizeof line, "tidelock: %s:%u:%u: %s; until then its bytes count as they are",
                              path, fault->line, fault->column, fault->what);
    log_put(line, (size_t)size < sizeof line ? (size_t)size : sizeof line - 1);
    return true;
}

static bool read_any(const char *path, size_t most, struct buffer *text, struct plain_fault *fault)
{
    return bind_text_read(path, most, PLAIN_UTF8, text, fault);
}

static int push_read(lua_State *L, bool (*read)(const char *, size_t, struct buffer *, struct plain_fault *))
{
    const char *path = luaL_checkstring(L, 1);
    struct buffer text = {0};
    struct plain_fault fault;
    const bool good = read(path, TEXT_MAX, &text, &fault);
    if (good)
        lua_pushlstring(L, (const char *)text.data, text.size);
    buffer_close(&text);
    return good ? 1 : push_fault(L, path, &fault);
}

/* read(path) -> the text in UTF-8, where every line, the last one too, ends with \n; or nil, why: "cannot open PATH:
 * ...", or "PATH:LINE:COLUMN: what; what to do", and the line. `-` is standard input. */
static int text_read(lua_State *L)
{
    return push_read(L, read_any);
}

/* source(path) -> the text of a Lua file, whose comments may have any encoding; otherwise like read */
static int text_source(lua_State *L)
{
    return push_read(L, bind_text_source);
}

/* script(path) -> the text of a Lua file that only this process runs (bind_text_script); otherwise like read */
static int text_script(lua_State *L)
{
    return push_read(L, bind_text_script);
}

/* load(path) -> the function of a Lua file that only this process runs; or nil, why */
static int text_load(lua_State *L)
{
    const char *path = luaL_checkstring(L, 1);
    int results = push_read(L, bind_text_script);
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
    bool good = bind_text_read(path, TEXT_MAX, PLAIN_UTF8, &text, &fault);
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

int bind_text(struct lua_State *L)
{
    static const luaL_Reg functions[] = {
        {"read", text_read}, {"source", text_source},   {"script", text_script},     {"load", text_load},
        {"json", text_json}, {"csv_row", text_csv_row}, {"json_end", text_json_end}, {NULL, NULL}};
    lua_newtable(L);
    luaL_register(L, NULL, functions);
    return 1;
}
