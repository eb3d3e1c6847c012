/* script/language/behaviour.c - see script/language/behaviour.h. */
#include "script/language/behaviour.h"

#include <lauxlib.h>
#include <lua.h>
#include <luajit.h>
#include <lualib.h>

#include "base/check.h"
#include "base/checksum.h"
#include "script/language/arithmetic.h"
#include "script/language/budget.h"
#include "script/language/sample.h"

/* Nothing that differs between processors: scripts never reach LuaJIT's `^`, and see no sign of NaN. */
static const char operations[] =
    "local out = {}\n"
    "local function say(value) out[#out + 1] = tostring(value) end\n"
    "local numbers = {0.1, -0.0, 1/3, 5e-324, 1e15, 1e16, 123456789012345678, 9007199254740992, "
    "1.7976931348623157e308, -7.25, 100, 0.7}\n"
    "for i = 1, #numbers do\n"
    "  local a = numbers[i]\n"
    "  say(a)\n"
    "  say(('%.17g %a %.3f %5.1e'):format(a, a, a % 1e6, a))\n"
    "  say(tonumber(('%.17g'):format(a)) == a)\n"
    "  say(('%.17g %.17g'):format(math.floor(a), math.sqrt(math.abs(a))))\n"
    "  for j = 1, #numbers do\n"
    "    local b = numbers[j]\n"
    "    if b ~= 0 then say(('%.17g %.17g %.17g'):format(a / b, a % b, a * b - b)) end\n"
    "    say(a < b)\n"
    "  end\n"
    "end\n"
    "for _, text in ipairs {'0x10', ' 12 ', '1e', '0x1p4', '1e400', '12a', '0b1', '1_000', 'nan', 'inf', '.5', "
    "'5.', ''} do\n"
    "  say(tonumber(text))\n"
    "end\n"
    "local wrong = {function(t) return t.a.b end, function(t) return t + 1 end, function(t) return #t.n end,\n"
    "  function(t) t.f() end, function(t) return t < 1 end, function(t) return t .. '' end, function(t) return "
    "('x'):rep(t) end,\n"
    "  function(t) t[nil] = 1 end, function(t) t[0/0] = 1 end, function(t) for i = 1, t do end end}\n"
    "for _, f in ipairs(wrong) do say(select(2, pcall(f, {}))) end\n"
    "for _, text in ipairs {'x =', 'goto a', 'local a <const> = 1', 'return 1 // 2', 'return 0xffULL', 'break', "
    "'a.b:c = 1'} do\n"
    "  local f, why = loadstring(text, '=text')\n"
    "  say(f and 'compiles' or why)\n"
    "end\n"
    "return table.concat(out, '\\n')\n";

static int add_bytecode(lua_State *L, const void *data, size_t size, void *hasher)
{
    (void)L;
    hasher_add(hasher, data, size);
    return 0;
}

/* Budgets end a command at the hundredth instruction: which one that is counts. */
static void add_place(lua_State *L, lua_Debug *debug)
{
    lua_getinfo(L, "l", debug);
    lua_pushlightuserdata(L, (void *)operations);
    lua_rawget(L, LUA_REGISTRYINDEX);
    hasher_add(lua_touserdata(L, -1), &debug->currentline, sizeof debug->currentline);
    lua_pop(L, 1);
}

static int run(lua_State *L)
{
    struct hasher *hasher = lua_touserdata(L, 1);
    const lua_CFunction libraries[] = {luaopen_base, luaopen_table, luaopen_string, luaopen_math};
    for (size_t i = 0; i < sizeof libraries / sizeof libraries[0];
         i++) { /* without "jit": to open it switches the compiler on */
        lua_pushcfunction(L, libraries[i]);
        lua_call(L, 0, 0);
    }
    lua_pushlightuserdata(L, (void *)operations);
    lua_pushlightuserdata(L, hasher);
    lua_rawset(L, LUA_REGISTRYINDEX);
    CHECK(luaL_loadbuffer(L, operations, sizeof operations - 1, "=operations") == 0);
    lua_dump(L, add_bytecode, hasher);
    lua_sethook(L, add_place, LUA_MASKCOUNT, BUDGET_STEP);
    lua_call(L, 0, 1);
    lua_sethook(L, NULL, 0, 0);
    size_t size = 0;
    const char *text = lua_tolstring(L, -1, &size);
    hasher_add(hasher, text, size);
    if (sample_find(L) == 0)
        hasher_add(hasher, "charges no samples", 18);
    if (!arithmetic_is_standard(L))
        hasher_add(hasher, "other arithmetic", 16);
    return 0;
}

uint64_t behaviour_hash(void)
{
    struct hasher *hasher = hasher_new(0);
    lua_State *L = luaL_newstate();
    CHECK(L != NULL);
    arithmetic_setup(L);
    luaJIT_setmode(L, 0, LUAJIT_MODE_ENGINE | LUAJIT_MODE_OFF);
    CHECK(lua_cpcall(L, run, hasher) == 0);
    lua_close(L);
    const uint64_t hash = hasher_sum64(hasher);
    hasher_free(hasher);
    return hash;
}
