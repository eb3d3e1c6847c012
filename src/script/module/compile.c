/* script/module/compile.c - see script/module/compile.h. */
#include "script/module/compile.h"

#include <stdio.h>
#include <string.h>

#include <lauxlib.h>
#include <lua.h>

#include "base/check.h"
#include "script/language/budget.h"
#include "script/language/dump.h"
#include "script/module/bytecode.h"
#include "script/language/constructor.h"
#include "script/language/heavy.h"
#include "script/module/lexer.h"
#include "script/old/prices.h"
#include "script/language/length.h"
#include "script/language/lua_state.h"
#include "script/module/parse.h"
#include "script/module/plain_syntax.h"
#include "script/language/power.h"
#include "script/language/rewrite.h"
#include "script/language/runtime.h"
#include "script/language/sandbox.h"
#include "script/language/value.h"

/* --- one chunk ------------------------------------------------------------------------------------------------------ */

struct chunk {
    lua_State *L;
    const char *name;
    struct buffer *why;
    bool refused;
};

static const struct {
    const char *name; /* with its library before it */
    const char *advice;
} missing[] = {
    {"xpcall", "use pcall: what it gives is {code, message, data} already"},
    {"_G", "there is no table of globals; name things directly, and keep state in maps"},
    {"gcinfo", "memory differs from node to node"},
    {"table.getn", "write #list"},
    {"table.maxn", "write #list"},
    {"table.foreach", "write for key, value in pairs(t)"},
    {"table.foreachi", "write for i, value in ipairs(list)"},
    {"table.unpack", "write unpack(list)"},
    {"table.pack", "write { ... }"},
    {"table.move", "write a loop"},
    {"string.dump", "bytecode is never accepted"},
    {"string.gfind", "write string.gmatch"},
    {"string.pack", "send lists and maps: they are packed for you"},
    {"math.mod", "write math.fmod, or a % b"},
    {"math.rad", "write x * math.pi / 180"},
    {"math.deg", "write x * 180 / math.pi"},
};

static void refuse_line(struct chunk *chunk, unsigned line, const char *what, const char *advice)
{
    char text[400];
    int size = snprintf(text, sizeof text, "%s%s:%u: %s; %s", chunk->why->size > 0 ? "\n" : "", chunk->name, line,
                        what, advice);
    buffer_append(chunk->why, text, (size_t)size < sizeof text ? (size_t)size : sizeof text - 1);
    chunk->refused = true;
}

static void look_at_use(void *context, const struct bytecode_use *use)
{
    struct chunk *chunk = context;
    char name[96];
    char what[160];
    const char *advice = "declare it with local, or hand it over as an argument";
    bool field = use->kind == BYTECODE_READ_FIELD;
    int wide = (int)(use->name.size < 40 ? use->name.size : 40);
    snprintf(name, sizeof name, "%.*s%s%.*s", wide, (const char *)use->name.data, field ? "." : "",
             field ? (int)(use->field.size < 40 ? use->field.size : 40) : 0, (const char *)use->field.data);
    if (use->kind == BYTECODE_WRITE) {
        snprintf(what, sizeof what, "'%s' cannot be set: replicated code has no globals", name);
        refuse_line(chunk, use->line, what, "write local, and keep state in maps");
    } else if (use->kind == BYTECODE_STORE && use->owner == BYTECODE_TOP) {
        snprintf(what, sizeof what, "'%s' is a local of the file: a function cannot change it", name);
        refuse_line(chunk, use->line, what,
                    "it would not be rolled back, nor be the same on every node: keep it in a map");
    } else if (use->kind == BYTECODE_READ || field) {
        if (sandbox_has(chunk->L, use->name, use->field) ||
            (field && !sandbox_has(chunk->L, use->name, (struct slice){0})))
            return;
        for (size_t i = 0; i < sizeof missing / sizeof missing[0]; i++)
            if (strcmp(missing[i].name, name) == 0)
                advice = missing[i].advice;
            else if (field && advice[0] == 'd')
                advice = "this library has no such function here";
        snprintf(what, sizeof what, "there is no '%s' here", name);
        refuse_line(chunk, use->line, what, advice);
    }
}

void compile_rewrite(lua_State *L, const char *name, const struct slice *charged)
{
    struct buffer sizes = {0};
    struct buffer dump = {0};
    struct buffer rewritten = {0};
    size_t longest = 0;
    rewrite_pass *passes[5] = {length_rewrite};
    size_t count = 1;
    if (runtime_ordinary(L)) {
        passes[count++] = power_rewrite;
        passes[count++] = constructor_rewrite;
    }
    if (charged != NULL)
        passes[count++] = heavy_rewrite;
    if (charged != NULL && runtime_dialect(L) != DIALECT_NONE)
        old_prices_find(*charged, runtime_dialect(L), &sizes);
    CHECK(lua_dump(L, dump_append, &dump) == 0);
    CHECK(rewrite_dump(buffer_slice(&dump), buffer_slice(&sizes), passes, &rewritten, &longest) == STATUS_OK);
    buffer_close(&sizes);
    heavy_note(L, longest);
    lua_pop(L, 1);
    const int status = luaL_loadbufferx(L, (const char *)rewritten.data, rewritten.size, name, "b");
    buffer_close(&dump);
    buffer_close(&rewritten);
    if (status != 0) { /* memory: no result of a replica */
        budget_set_fault(vm_of(L), BUDGET_MEMORY);
        lua_error(L);
    }
}

int compile_parse(lua_State *L, struct slice source, const char *name)
{
    struct buffer guarded = {0};
    if (runtime_ordinary(L) && source.size > 0 && memchr(source.data, '^', source.size) != NULL) {
        lexer_guard_powers(source, &guarded);
        source = buffer_slice(&guarded);
    }
    /* constructor_rewrite drops the keys that need keeping, so code that a service loads leaves nothing behind. */
    const int status = parse_source(L, source, name, runtime_ordinary(L) ? PARSE_UNTIL_NEXT : PARSE_UNTIL_CLOSE);
    buffer_close(&guarded);
    return status;
}

/* Upstream's LuaJIT allows so many upvalues. Debian 13's, which is OpenResty's, allows twice as many. */
enum { UPVALUES_MAX = 60 };
static const char over_60[] = " has more than 60 upvalues";
static const char over_120[] = " has more than 120 upvalues";

/* Other syntax errors that quote the source end with a quote. */
static bool error_ends_with(lua_State *L, const char *ending)
{
    size_t size = 0;
    const char *text = lua_tolstring(L, -1, &size);
    return size >= strlen(ending) && strcmp(text + size - strlen(ending), ending) == 0;
}

static bool has_many_upvalues(lua_State *L)
{
    struct buffer bytes = {0};
    struct dump dump;
    bool many = false;
    CHECK(lua_dump(L, dump_append, &bytes) == 0 && dump_open(buffer_slice(&bytes), &dump) == STATUS_OK);
    for (uint32_t i = 0; i < dump.count; i++)
        many = many || dump.functions[i].upvalues_count > UPVALUES_MAX;
    dump_close(&dump);
    buffer_close(&bytes);
    return many;
}

static void append_padding(struct buffer *out, const char *before, uint8_t separator)
{
    buffer_append_text(out, before);
    for (int i = 0; i < UPVALUES_MAX; i++)
        buffer_append(out, (uint8_t[]){0xFF, (uint8_t)(0x80 + i), i + 1 < UPVALUES_MAX ? separator : ';'}, 3);
}

/* Gives each function 60 more upvalues. A parser that allows 120 then stops where one that allows 60 would, even before a
 * later syntax error, and names the same lines. Pushes the error. */
static int parse_padded(lua_State *L, struct slice source, const char *name)
{
    struct buffer padded = {0};
    append_padding(&padded, "local ", ',');
    buffer_append_text(&padded, "return (function(...) ");
    struct slice rest = lexer_body(source);
    for (bool in_head = false; rest.size > 0;) {
        const uint8_t *from = rest.data;
        const struct slice token = lexer_next(&rest);
        const bool closes = slice_equal(token, slice_text(")"));
        buffer_append(&padded, from, (size_t)(rest.data - from));
        if (in_head && closes)
            append_padding(&padded, "\xFF\x80=", '+');
        in_head = (in_head && !closes) || slice_equal(token, slice_text("function"));
    }
    const int status = compile_parse(L, buffer_slice(&padded), name);
    buffer_close(&padded);
    return status;
}

/* Adds to the error at the top why this build cannot tell the outcome, which parks the node. */
static int give_up(lua_State *L, const char *advice)
{
    struct vm *vm = vm_of(L);
    vm_set_why(vm, false, "%.90s, %s", lua_tostring(L, -1), advice);
    lua_pushstring(L, vm->why);
    lua_replace(L, -2);
    return LUA_ERRMEM;
}

/* Like compile_parse, with the limit on upvalues that the rules define. LUA_ERRMEM: this node cannot tell the outcome. */
static int parse_limited(lua_State *L, struct slice source, const char *name)
{
    const int status = compile_parse(L, source, name);
    const bool allows_120 = runtime_dialect(L) == DIALECT_DEBIAN_13;
    const bool is_over_60 = status == LUA_ERRSYNTAX && error_ends_with(L, over_60);
    if (is_over_60 && allows_120)
        return give_up(
            L, "which only Debian 13's LuaJIT compiles; run a build for Debian 13, deploy the code with fewer, "
               "and take a snapshot");
    if (is_over_60 && !vm_has_rule(vm_of(L), RULE_UPVALUES_BY_LINE) && !plain_syntax_blame_outermost(L, source))
        return give_up(
            L, "and older LuaJITs may name another function; run a build for Debian 12 or 13, and take a snapshot");
    if (allows_120 || status == LUA_ERRMEM || (status == 0 && !has_many_upvalues(L)))
        return status;
    const int padded = parse_padded(L, source, name);
    if (status != 0 && padded != LUA_ERRMEM && !error_ends_with(L, over_120)) {
        lua_pop(L, 1);
        return status;
    }
    luaL_gsub(L, lua_tostring(L, -1), over_120, over_60);
    lua_replace(L, -3);
    lua_pop(L, 1);
    return padded;
}

enum status compile_source(lua_State *L, struct slice source, const char *name, struct buffer *why)
{
    /* A load that falls back to older rules does not rewrite `^`, so it must refuse it. */
    const uint64_t rules = runtime_ordinary(L) || runtime_declares(L) < 2 ? runtime_declares(L) : 2;
    if (lexer_check(source, name, rules, why, NULL, NULL) != STATUS_OK)
        return STATUS_INVALID;
    char shown[160];
    snprintf(shown, sizeof shown, "=%s", name);
    const int loaded = parse_limited(L, source, shown);
    if (loaded != 0) {
        if (loaded == LUA_ERRMEM)
            budget_set_fault(vm_of(L), BUDGET_MEMORY);
        size_t size = 0;
        const char *text = lua_tolstring(L, -1, &size);
        buffer_append(why, text, size);
        if (vm_has_rule(vm_of(L), RULE_UPVALUES_BY_LINE) && error_ends_with(L, over_60)) {
            while (why->data[why->size - 1] != ':') /* back to "NAME:LINE:" */
                why->size--;
            buffer_append_text(why, " a function");
            buffer_append_text(why, over_60);
        }
        if (runtime_dialect(L) == DIALECT_NONE && error_ends_with(L, over_60))
            buffer_append_text(why, "; put some of the outer locals that it uses into a table");
        else if (vm_of(L)->why[0] == 0 || loaded != LUA_ERRMEM)
            buffer_append_text(why, COMPILE_SYNTAX_ADVICE);
        lua_pop(L, 1);
        return STATUS_INVALID;
    }
    if (runtime_ordinary(L)) {
        compile_rewrite(L, shown, &source);
        return STATUS_OK;
    }
    struct buffer dump = {0};
    struct chunk chunk = {.L = L, .name = name, .why = why};
    CHECK(lua_dump(L, dump_append, &dump) == 0);
    enum status status = bytecode_walk(buffer_slice(&dump), look_at_use, &chunk);
    CHECK(status == STATUS_OK); /* another LuaJIT than the one this is for */
    buffer_close(&dump);
    if (chunk.refused)
        lua_pop(L, 1);
    else if (runtime_by_contents(L))
        compile_rewrite(L, shown, &source);
    return chunk.refused ? STATUS_INVALID : STATUS_OK;
}

/* Returns the advice for the first operator that Lua lacks, or NULL. `rest` then begins inside that operator. */
static const char *find_foreign_operator(struct slice *rest)
{
    static const char *const operators[][2] = {
        {"!=", "; Lua has no !=, so write a ~= b"},
        {"+=", "; Lua has no +=, so write a = a + b"},
        {"-=", "; Lua has no -=, so write a = a - b"},
        {"//", "; this Lua has no //, so divide with math.floor(a / b), and begin a comment with --"},
    };
    for (struct slice token = lexer_next(rest); rest->size > 0; token = lexer_next(rest))
        for (size_t i = 0; i < sizeof operators / sizeof operators[0]; i++)
            if (token.size == 1 && memcmp(token.data, operators[i][0], 2) == 0)
                return operators[i][1];
    return NULL;
}

void compile_explain_operator(struct slice source, const char *name, struct buffer *why)
{
    const size_t general = strlen(COMPILE_SYNTAX_ADVICE);
    if (why->size < general || memcmp(why->data + why->size - general, COMPILE_SYNTAX_ADVICE, general) != 0)
        return;
    struct slice rest = lexer_body(source);
    const char *advice = find_foreign_operator(&rest);
    unsigned line = 1;
    for (const uint8_t *at = source.data; at < rest.data; at++)
        line += *at == '\n';
    char place[160];
    snprintf(place, sizeof place, "%s:%u:", name, line);
    if (advice == NULL || why->size < strlen(place) || memcmp(why->data, place, strlen(place)) != 0)
        return;
    why->size -= general;
    buffer_append_text(why, advice);
}

/* --- what was loaded ------------------------------------------------------------------------------------------------ */

struct look {
    lua_State *L;
    int function; /* where it is on the stack */
    char file[160];
    unsigned line; /* of the first thing found in `file`; 0: nothing */
    char what[200];
    enum module_holds holds;
};

static void look_at_store(void *context, const struct bytecode_use *use)
{
    struct look *look = context;
    if (use->owner != BYTECODE_OUTSIDE || (use->kind != BYTECODE_STORE && use->kind != BYTECODE_STORE_FIELD))
        return;
    lua_State *L = look->L;
    if (use->kind == BYTECODE_STORE_FIELD) {
        if (lua_getupvalue(L, look->function, (int)use->upvalue + 1) == NULL)
            return;
        bool table = lua_istable(L, -1);
        lua_pop(L, 1);
        if (!table)
            return; /* a library, a userdata: these see to themselves */
    }
    lua_Debug debug;
    lua_pushvalue(L, look->function);
    lua_getinfo(L, ">S", &debug);
    char what[sizeof look->what];
    snprintf(what, sizeof what,
             use->kind == BYTECODE_STORE
                 ? "'%.*s' lives as long as the module: a function cannot change it"
                 : "the table '%.*s' lives as long as the module: a function cannot write to it",
             (int)(use->name.size < 40 ? use->name.size : 40), (const char *)use->name.data);
    /* The first by file, line and words: functions come in the order of some table. */
    int order = look->line == 0 ? -1 : strcmp(debug.short_src, look->file);
    order = order != 0 ? order : (use->line > look->line) - (use->line < look->line);
    order = order != 0 ? order : strcmp(what, look->what);
    if (order >= 0)
        return;
    snprintf(look->file, sizeof look->file, "%s", debug.short_src);
    look->line = use->line;
    memcpy(look->what, what, sizeof what);
}

/* Puts the value at the top among what is still to be looked at, once [-1, +0]. `seen`, `list`: tables on the stack. */
static void meet(lua_State *L, int seen, int list)
{
    if (!lua_istable(L, -1) && !lua_isfunction(L, -1)) {
        lua_pop(L, 1);
        return;
    }
    lua_pushvalue(L, -1);
    lua_rawget(L, seen);
    bool known = !lua_isnil(L, -1);
    lua_pop(L, 1);
    if (known) {
        lua_pop(L, 1);
        return;
    }
    lua_pushvalue(L, -1);
    lua_pushboolean(L, 1);
    lua_rawset(L, seen);
    lua_rawseti(L, list, (int)lua_objlen(L, list) + 1);
}

static void look_at_function(lua_State *L, struct look *look, int seen, int list)
{
    look->function = lua_gettop(L);
    for (int i = 1; lua_getupvalue(L, look->function, i) != NULL; i++) {
        const enum module_holds holds = !lua_istable(L, -1)    ? HOLDS_NOTHING
                                        : sandbox_is_frozen(L) ? HOLDS_LIBRARIES
                                                               : HOLDS_TABLES;
        look->holds = holds > look->holds ? holds : look->holds;
        meet(L, seen, list);
    }
    if (lua_iscfunction(L, look->function))
        return;
    struct buffer dump = {0};
    CHECK(lua_dump(L, dump_append, &dump) == 0);
    CHECK(bytecode_walk(buffer_slice(&dump), look_at_store, look) == STATUS_OK);
    buffer_close(&dump);
}

enum module_holds compile_check_loaded(lua_State *L)
{
    struct look look = {.L = L};
    int top = lua_gettop(L);
    luaL_checkstack(L, 16, "too deep");
    lua_newtable(L);
    lua_newtable(L);
    lua_pushvalue(L, top);
    meet(L, top + 1, top + 2);
    for (int i = 1;; i++) {
        lua_rawgeti(L, top + 2, i);
        if (lua_isnil(L, -1))
            break;
        if (lua_istable(L, -1)) {
            int table = lua_gettop(L);
            if (lua_getmetatable(L, table))
                meet(L, top + 1, top + 2);
            else
                value_freeze(L, table);
            for (lua_pushnil(L); lua_next(L, table) != 0;)
                meet(L, top + 1, top + 2); /* keys are text, numbers, booleans, or they meet no `pairs` */
        } else {
            look_at_function(L, &look, top + 1, top + 2);
        }
        lua_settop(L, top + 2);
    }
    lua_settop(L, top);
    if (look.line == 0)
        return look.holds;
    lua_pushfstring(L, "%s:%d: %s; it would not be rolled back, nor be the same on every node: keep it in a map",
                    look.file, (int)look.line, look.what);
    (void)lua_error(L);
    return HOLDS_TABLES;
}
