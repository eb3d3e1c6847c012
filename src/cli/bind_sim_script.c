/* cli/bind_sim_script.c - tidelock.sim_script: runs a scenario script in a separate Lua state
 * (tools/test/sim_script.h), on virtual time. See cli/bind.h.
 *
 *   sim_script.play(options) -> kind, exit code     options: source, name, args (a list), seed, nodes, html, quiet, trace,
 *                                              seconds, audience (a function)
 *                       -> nil, the error
 *
 * In that state lua/tools/cluster/prelude.lua runs first. It gets a table of the functions below.
 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <lauxlib.h>
#include <lua.h>
#include <lualib.h>

#include "base/trace.h"
#include "cli/bind.h"
#include "script/language/libraries.h"
#include "tools/test/sim_script.h"

enum { READ_MAX = 64 * 1024 * 1024 };
static const size_t lua_bytes_max = (size_t)1 << 30;
static const char play_key; /* only its address is used, as a key */

struct play {
    lua_State *options; /* index 1 of its stack holds the options */
    double seconds;     /* CPU time that the script may use without returning to the world */
    double until;
    bool quiet;
    pid_t process; /* that began the script */
    bool attended; /* options.audience is given */
    bool trace;    /* the transcript goes to standard output, so the script's own output goes to standard error */
    char over[160];
};

/* A script on virtual time can hang only by computing. Elapsed time would also count a pager or a busy machine. */
static double cpu_seconds(void)
{
    return (double)clock() / CLOCKS_PER_SEC;
}

static void restart_watch(struct play *play)
{
    play->until = cpu_seconds() + play->seconds;
}

static const char *is_over(void *context)
{
    struct play *play = context;
    if (cpu_seconds() < play->until)
        return NULL;
    snprintf(play->over, sizeof play->over,
             "the script ran for %.0f s and let no virtual time pass: in a loop that waits, call c:sleep(ms)",
             play->seconds);
    return play->over;
}

static struct play *play_of(lua_State *S)
{
    lua_pushlightuserdata(S, (void *)(uintptr_t)&play_key);
    lua_rawget(S, LUA_REGISTRYINDEX);
    struct play *play = lua_touserdata(S, -1);
    lua_pop(S, 1);
    return play;
}

/* A forked copy of the script (lua/cli/script_copy.lua) is discarded later, so it must leave no output. */
static bool is_quiet(const struct play *play)
{
    return play->quiet || getpid() != play->process;
}

/* --- functions for prelude.lua ------------------------------------------------------------------------------------ */

/* write(text, to_stderr) */
static int host_write(lua_State *S)
{
    size_t size = 0;
    const char *text = luaL_checklstring(S, 1, &size);
    const struct play *play = play_of(S);
    if (!is_quiet(play) && fwrite(text, 1, size, play->trace || lua_toboolean(S, 2) ? stderr : stdout) != size)
        return luaL_error(S, "standard output takes no more");
    return 0;
}

/* write_file(path, text) -> true; or nil, why. For reports; a quiet script writes none. */
static int host_write_file(lua_State *S)
{
    size_t size = 0;
    const char *path = luaL_checkstring(S, 1);
    const char *text = luaL_checklstring(S, 2, &size);
    FILE *file = is_quiet(play_of(S)) ? NULL : fopen(path, "wb");
    bool done = file != NULL && fwrite(text, 1, size, file) == size;
    if (file != NULL)
        done = fclose(file) == 0 && done;
    if (!done && !is_quiet(play_of(S))) {
        lua_pushnil(S);
        lua_pushfstring(S, "%s cannot be written: %s", path, strerror(errno));
        return 2;
    }
    lua_pushboolean(S, 1);
    return 1;
}

/* read(path) -> the text of a source file; nil: it does not exist */
static int host_read(lua_State *S)
{
    const char *path = luaL_checkstring(S, 1);
    struct buffer text = {0};
    struct plain_fault fault;
    const bool good = bind_text_read(path, (size_t)READ_MAX, &text, &fault);
    if (good)
        lua_pushlstring(S, (const char *)text.data, text.size);
    buffer_close(&text);
    if (!good && fault.line > 0)
        return luaL_error(S, "%s:%d:%d: %s", path, (int)fault.line, (int)fault.column, fault.what);
    return good;
}

/* load(source, name) -> a function in the script's state; or nil, why */
static int host_load(lua_State *S)
{
    struct slice source;
    struct buffer why = {0};
    source.data = (const uint8_t *)luaL_checklstring(S, 1, &source.size);
    if (sim_script_load(S, source, luaL_checkstring(S, 2), &why) == STATUS_OK)
        return 1;
    lua_pushnil(S);
    lua_pushlstring(S, (const char *)why.data, why.size);
    buffer_close(&why);
    return 2;
}

/* embedded(name) -> the function of an embedded file; nil: there is none */
static int host_embedded(lua_State *S)
{
    return bind_embedded(S, luaL_checkstring(S, 1)) ? 1 : 0;
}

/* clock(ms since the Unix epoch): sets the script's clock to virtual time */
static int host_clock(lua_State *S)
{
    sim_script_set_now(lua_touserdata(S, lua_upvalueindex(1)), (uint64_t)luaL_checknumber(S, 1));
    restart_watch(play_of(S));
    return 0;
}

/* rest(): the time so far does not count as a script that hangs */
static int host_rest(lua_State *S)
{
    restart_watch(play_of(S));
    return 0;
}

/* audience(verb, a, b), analyse(verb, a, b) -> a string or nil: call the option of that name, which is the upvalue, in the command's
 * own state. Only strings cross between the states. The script does not hang meanwhile, however long a prompt or a hold lasts. */
static int host_outside(lua_State *S)
{
    enum { ARGUMENTS = 3 };
    struct play *play = play_of(S);
    lua_State *L = play->options;
    size_t size = 0;
    (void)fflush(stdout);
    lua_settop(L, 1);
    lua_getfield(L, 1, lua_tostring(S, lua_upvalueindex(1)));
    for (int i = 1; i <= ARGUMENTS; i++) {
        const char *argument = lua_tolstring(S, i, &size);
        if (argument != NULL)
            lua_pushlstring(L, argument, size);
        else
            lua_pushnil(L);
    }
    const bool failed = lua_pcall(L, ARGUMENTS, 1, 0) != 0;
    const char *result = lua_tolstring(L, -1, &size);
    if (result != NULL)
        lua_pushlstring(S, result, size);
    else
        lua_pushnil(S);
    lua_settop(L, 1);
    restart_watch(play);
    return failed ? lua_error(S) : 1;
}

/* describe(error) -> its text, with a traceback */
static int describe(lua_State *S)
{
    if (lua_istable(S, 1)) {
        lua_getfield(S, 1, "code");
        lua_getfield(S, 1, "message");
        if (lua_isstring(S, -2) && lua_isstring(S, -1))
            lua_pushfstring(S, "%s: %s", lua_tostring(S, -2), lua_tostring(S, -1));
        else if (!lua_isstring(S, -1) && !lua_isstring(S, -2))
            lua_pushliteral(S, "an error without text");
        else if (!lua_isstring(S, -1))
            lua_pop(S, 1);
        lua_replace(S, 1);
        lua_settop(S, 1);
    }
    const char *text = lua_tostring(S, 1);
    if (text != NULL && strstr(text, "\nstack traceback:\n") != NULL)
        return 1; /* the error is raised again after the report was written */
    luaL_traceback(S, S, text != NULL ? text : luaL_typename(S, 1), 1);
    return 1;
}

static void push_host(lua_State *S, struct sim_script *sim_script)
{
    static const luaL_Reg functions[] = {
        {"write", host_write},       {"write_file", host_write_file}, {"read", host_read}, {"load", host_load},
        {"embedded", host_embedded}, {"describe", describe},          {"rest", host_rest}, {NULL, NULL}};
    static const luaL_Reg modules[] = {{"tidelock.wire", bind_wire},
                                       {"tidelock.checker", bind_history},
                                       {"tidelock.node", bind_node},
                                       {"tidelock.pages", bind_pages},
                                       {"tidelock.api", bind_api},
                                       {"ffi", luaopen_ffi},
                                       {NULL, NULL}};
    lua_newtable(S);
    luaL_register(S, NULL, functions);
    lua_pushlightuserdata(S, sim_script);
    lua_pushcclosure(S, host_clock, 1);
    lua_setfield(S, -2, "clock");
    lua_pushliteral(S, "analyse");
    lua_pushcclosure(S, host_outside, 1);
    lua_setfield(S, -2, "analyse");
    if (play_of(S)->attended) {
        lua_pushliteral(S, "audience");
        lua_pushcclosure(S, host_outside, 1);
        lua_setfield(S, -2, "audience");
    }
    sim_script_push_env(S);
    lua_setfield(S, -2, "env");
    lua_newtable(S);
    for (const luaL_Reg *one = modules; one->name != NULL; one++) {
        lua_pushcfunction(S, one->func);
        lua_call(S, 0, 1);
        lua_setfield(S, -2, one->name);
    }
    static const char *const libraries[] = {"tidelock.json",   "tidelock.csv",  "tidelock.hash",
                                            "tidelock.base64", "tidelock.cron", NULL};
    for (const char *const *name = libraries; *name != NULL; name++)
        if (library_push(S, slice_text(*name)))
            lua_setfield(S, -2, *name);
    lua_setfield(S, -2, "modules");
}

/* --- running a script --------------------------------------------------------------------------------------------- */

/* Copies the fields that prelude.lua needs to a table in the script's state [L: -0, +0; S: -0, +1]. */
static void push_setting(lua_State *S, lua_State *L)
{
    static const char *const fields[] = {"source", "name", "seed", "nodes", "html", NULL};
    lua_newtable(S);
    for (const char *const *name = fields; *name != NULL; name++) {
        size_t size = 0;
        lua_getfield(L, 1, *name);
        if (lua_type(L, -1) == LUA_TNUMBER) {
            lua_pushnumber(S, lua_tonumber(L, -1));
            lua_setfield(S, -2, *name);
        } else if (lua_type(L, -1) == LUA_TSTRING) {
            const char *text = lua_tolstring(L, -1, &size);
            lua_pushlstring(S, text, size);
            lua_setfield(S, -2, *name);
        }
        lua_pop(L, 1);
    }
    lua_newtable(S);
    lua_getfield(L, 1, "args");
    int count = lua_istable(L, -1) ? (int)lua_objlen(L, -1) : 0;
    for (int i = 1; i <= count; i++) {
        lua_rawgeti(L, -1, i);
        lua_pushstring(S, lua_tostring(L, -1));
        lua_rawseti(S, -2, i);
        lua_pop(L, 1);
    }
    lua_pop(L, 1);
    lua_setfield(S, -2, "args");
    lua_pushboolean(S, play_of(S)->trace);
    lua_setfield(S, -2, "trace");
}

/* (sim_script) -> the results of prelude.lua */
static int run(lua_State *S)
{
    struct sim_script *sim_script = lua_touserdata(S, 1);
    lua_settop(S, 0);
    if (!bind_embedded(S, "tools.cluster.prelude"))
        return luaL_error(S, "lua/tools/cluster/prelude.lua is missing");
    push_host(S, sim_script);
    push_setting(S, play_of(S)->options);
    lua_call(S, 2, 2);
    return 2;
}

static int play(lua_State *L)
{
    struct play play = {.options = L, .process = getpid()};
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_settop(L, 1);
    lua_getfield(L, 1, "quiet");
    play.quiet = lua_toboolean(L, -1) != 0;
    lua_getfield(L, 1, "trace");
    play.trace = lua_toboolean(L, -1) != 0;
    lua_getfield(L, 1, "audience");
    play.attended = lua_isfunction(L, -1);
    lua_getfield(L, 1, "seconds");
    play.seconds = luaL_optnumber(L, -1, 10);
    lua_getfield(L, 1, "seed");
    restart_watch(&play);
    const struct sim_script_options options = {
        .seed = (uint64_t)lua_tonumber(L, -1), .lua_bytes_max = lua_bytes_max, .over = is_over, .context = &play};
    lua_settop(L, 1);
    /* A script on real time has signal handlers that raise errors in its own state. That state is waiting here, so use
     * the default handlers. */
    signal(SIGINT, SIG_DFL);
    signal(SIGTERM, SIG_DFL);
    signal(SIGQUIT, SIG_DFL);
    log_setup(LOG_NONE, LOG_TEXT); /* log lines of simulated nodes are not part of the script's output */
    struct sim_script *sim_script = sim_script_new(&options);
    lua_State *S = sim_script_lua(sim_script);
    lua_pushlightuserdata(S, (void *)(uintptr_t)&play_key);
    lua_pushlightuserdata(S, &play);
    lua_rawset(S, LUA_REGISTRYINDEX);
    lua_pushcfunction(S, describe);
    lua_pushcfunction(S, run);
    lua_pushlightuserdata(S, sim_script);
    bool failed = lua_pcall(S, 1, 2, 1) != 0;
    const char *text = lua_tostring(S, failed ? -1 : -2);
    if (failed)
        lua_pushnil(L);
    lua_pushstring(L, text != NULL ? text : "an error without text");
    if (!failed)
        lua_pushnumber(L, lua_tonumber(S, -1));
    sim_script_free(sim_script);
    return 2;
}

int bind_scene(lua_State *L)
{
    static const luaL_Reg functions[] = {{"play", play}, {NULL, NULL}};
    lua_newtable(L);
    luaL_register(L, NULL, functions);
    return 1;
}
