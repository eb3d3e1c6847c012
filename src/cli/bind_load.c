/* cli/bind_load.c - tidelock.load: a load of requests on nodes (tools/bench/load.h). See cli/bind.h. */
#include <lauxlib.h>
#include <lua.h>

#include "cli/bind.h"
#include "tools/bench/load.h"
#include "net/socket/stream.h"

static const char load_type[] = "tidelock.load"; /* a struct load * */

/* Returns a whole number of the table at 1. */
static uint64_t number_field(lua_State *L, const char *name, double low, double high)
{
    lua_getfield(L, 1, name);
    const double number = lua_tonumber(L, -1);
    lua_pop(L, 1);
    if (!(number >= low && number <= high))
        luaL_error(L, "%s: wants a number from %f to %f", name, low, high);
    return (uint64_t)number;
}

static double real_field(lua_State *L, const char *name)
{
    lua_getfield(L, 1, name);
    const double number = lua_tonumber(L, -1);
    lua_pop(L, 1);
    return number > 0 ? number : 0;
}

/* Reads a part, which is on top of the stack: bytes; or { "number" }, { "text", size }, { "binary", size }, { "digits" }
 * or { "letters", size }. The bytes stay valid as long as the list that has them. */
static struct load_part read_part(lua_State *L)
{
    static const char *const kinds[] = {"", "number", "text", "binary", "digits", "letters", NULL};
    struct load_part part = {.kind = LOAD_BYTES};
    if (lua_isstring(L, -1)) {
        part.bytes.data = (const uint8_t *)lua_tolstring(L, -1, &part.bytes.size);
        return part;
    }
    luaL_checktype(L, -1, LUA_TTABLE);
    lua_rawgeti(L, -1, 1);
    lua_rawgeti(L, -2, 2);
    part.kind = (enum load_part_kind)luaL_checkoption(L, -2, NULL, kinds);
    part.size = (size_t)lua_tointeger(L, -1);
    lua_pop(L, 2);
    return part;
}

/* Adds the kind of request that is on top of the stack: a list of parts, perhaps with has_options = true. */
static void add_request(lua_State *L, struct load *load)
{
    struct load_part parts[LOAD_PARTS_MAX];
    const size_t count = lua_objlen(L, -1);
    if (count > LOAD_PARTS_MAX)
        luaL_error(L, "a request has more than %d parts", LOAD_PARTS_MAX);
    for (size_t i = 0; i < count; i++) {
        lua_rawgeti(L, -1, (int)i + 1);
        parts[i] = read_part(L);
        lua_pop(L, 1);
    }
    lua_getfield(L, -1, "has_options");
    const bool has_options = lua_toboolean(L, -1) != 0;
    lua_pop(L, 1);
    load_add_request(load, has_options, parts, count);
}

/* new{ connections, depth, rate, numbers, zipf, each, warm_seconds, seconds, second_share, requests = { parts, ... } } -> a load.
 * The fields are those of struct load_options, but second_share, which is from 0 to 1. */
static int load_make(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    struct load_options options = {
        .connections = (uint32_t)number_field(L, "connections", 1, LOAD_CONNECTIONS_MAX),
        .depth = (uint32_t)number_field(L, "depth", 1, LOAD_DEPTH_MAX),
        .rate = number_field(L, "rate", 0, 1e7),
        .numbers = number_field(L, "numbers", 1, 0x1p53),
        .zipf = real_field(L, "zipf"),
        .warm_seconds = real_field(L, "warm_seconds"),
        .seconds = real_field(L, "seconds"),
        .second_share = (uint32_t)(real_field(L, "second_share") * 1e6),
    };
    lua_getfield(L, 1, "each");
    options.each = lua_toboolean(L, -1) != 0;
    struct load **box = lua_newuserdata(L, sizeof *box);
    *box = NULL;
    luaL_getmetatable(L, load_type);
    lua_setmetatable(L, -2);
    *box = load_new(&options);
    lua_getfield(L, 1, "requests");
    luaL_checktype(L, -1, LUA_TTABLE);
    const int count = (int)lua_objlen(L, -1);
    luaL_argcheck(L, count >= 1 && count <= LOAD_REQUESTS_MAX, 1, "one or two requests");
    for (int i = 1; i <= count; i++) {
        lua_rawgeti(L, -1, i);
        add_request(L, *box);
        lua_pop(L, 1);
    }
    lua_pop(L, 1);
    return 1;
}

static struct load *check_load(lua_State *L)
{
    struct load **box = luaL_checkudata(L, 1, load_type);
    luaL_argcheck(L, *box != NULL, 1, "the load is closed");
    return *box;
}

/* load:missing() -> how many connections it lacks */
static int load_lacks(lua_State *L)
{
    lua_pushinteger(L, (lua_Integer)load_missing(check_load(L)));
    return 1;
}

/* load:connect(socket): takes over a socket of tidelock.sys, in place of one that it lacks */
static int load_take_socket(lua_State *L)
{
    struct load *load = check_load(L);
    luaL_argcheck(L, load_missing(load) > 0, 1, "it lacks no connection");
    load_connect(load, bind_check_socket(L, 2));
    return 0;
}

/* load:disconnect(): closes all connections; requests that are out have failed then */
static int load_leave(lua_State *L)
{
    load_disconnect(check_load(L));
    return 0;
}

/* load:go(seconds) -> false when all is done */
static int load_work(lua_State *L)
{
    lua_pushboolean(L, load_go(check_load(L), luaL_checknumber(L, 2)));
    return 1;
}

/* load:finish(): ends the run now */
static int load_stop(lua_State *L)
{
    load_finish(check_load(L));
    return 0;
}

/* Sets `errors`: a list of { code, message, count }. */
static void push_errors(lua_State *L, const struct load_counts *counts)
{
    lua_createtable(L, (int)counts->errors_count, 0);
    for (size_t i = 0; i < counts->errors_count; i++) {
        lua_createtable(L, 0, 3);
        bind_set_slice(L, "code", slice_text(counts->errors[i].code));
        bind_set_slice(L, "message", slice_text(counts->errors[i].message));
        bind_set_number(L, "count", counts->errors[i].count);
        lua_rawseti(L, -2, (int)i + 1);
    }
    lua_setfield(L, -2, "errors");
}

/* Sets `buckets`: a list of { ns, count }, of those that have any. */
static void push_buckets(lua_State *L, const struct latencies *latencies)
{
    int count = 0;
    lua_newtable(L);
    for (size_t i = 0; i < LATENCY_BUCKETS; i++) {
        if (latencies->counts[i] == 0)
            continue;
        lua_createtable(L, 2, 0);
        lua_pushnumber(L, (double)latency_of_bucket(i));
        lua_rawseti(L, -2, 1);
        lua_pushnumber(L, (double)latencies->counts[i]);
        lua_rawseti(L, -2, 2);
        lua_rawseti(L, -2, ++count);
    }
    lua_setfield(L, -2, "buckets");
}

/* load:counts() -> { seconds, answered, refused, errors }: of the time that counts; good, heard: good answers and all answers so far */
static int load_read_counts(lua_State *L)
{
    const struct load_counts *counts = load_get_counts(check_load(L));
    lua_newtable(L);
    lua_pushnumber(L, counts->seconds);
    lua_setfield(L, -2, "seconds");
    bind_set_number(L, "answered", counts->answered);
    bind_set_number(L, "refused", counts->refused);
    bind_set_number(L, "good", counts->good);
    bind_set_number(L, "heard", counts->heard);
    push_errors(L, counts);
    return 1;
}

/* load:latencies(share, ...) -> { total, highest (ns), buckets = { { ns, count }, ... }, [share] = ns } */
static int load_read_latencies(lua_State *L)
{
    const int shares = lua_gettop(L);
    const struct latencies *latencies = &load_get_counts(check_load(L))->latencies;
    lua_newtable(L);
    bind_set_number(L, "total", latencies->total);
    bind_set_number(L, "highest", latencies->highest_ns);
    push_buckets(L, latencies);
    for (int i = 2; i <= shares; i++) {
        lua_pushvalue(L, i);
        lua_pushnumber(L, (double)latencies_at(latencies, luaL_checknumber(L, i)));
        lua_rawset(L, -3);
    }
    return 1;
}

static int load_close(lua_State *L)
{
    struct load **box = luaL_checkudata(L, 1, load_type);
    if (*box != NULL)
        load_free(*box);
    *box = NULL;
    return 0;
}

int bind_load(lua_State *L)
{
    static const luaL_Reg functions[] = {{"new", load_make}, {NULL, NULL}};
    static const luaL_Reg methods[] = {{"missing", load_lacks},
                                       {"connect", load_take_socket},
                                       {"disconnect", load_leave},
                                       {"go", load_work},
                                       {"finish", load_stop},
                                       {"counts", load_read_counts},
                                       {"latencies", load_read_latencies},
                                       {"close", load_close},
                                       {"__gc", load_close},
                                       {NULL, NULL}};
    luaL_newmetatable(L, load_type);
    lua_pushvalue(L, -1);
    lua_setfield(L, -2, "__index");
    luaL_register(L, NULL, methods);
    lua_pop(L, 1);
    lua_newtable(L);
    luaL_register(L, NULL, functions);
    return 1;
}
