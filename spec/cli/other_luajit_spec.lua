-- A LuaJIT whose layout is not the one of script/language/layout.h. Only one LuaJIT is here, so the headers are changed instead.
local P = require 'spec.support.processes'
local compiler = require 'spec.support.compiler'

local MAIN = [[
#include <lauxlib.h>
#include <stdlib.h>
#include "script/language/identity.h"
#include "script/language/stack.h"
static void *allocate(void *serial, void *old, size_t old_size, size_t size) {
  void *block = size > 0 ? realloc(old, size) : (free(old), NULL);
  if (old_size == 0 && size >= 16) identity_set(block, ++*(uint32_t *)serial);
  return block;
}
int main(void) { uint32_t serial = 0; stack_check_layout(lua_newstate(allocate, &serial)); return 0; }
]]

-- Runs each inline form and LuaJIT's own function on two states, while their stacks grow. -> the line of a difference
local SAME = [[
#include <lauxlib.h>
#include <math.h>
#include <stdio.h>
#include "script/language/stack.h"
#define SAME(a, b) if ((a) != (b)) return printf("line %d", __LINE__), 1
#define BOTH(step) for (lua_State *L = ours; L != NULL; L = L == ours ? theirs : NULL) step
static uint64_t bits(double number) { uint64_t word; memcpy(&word, &number, 8); return word; }
int main(void) {
  const uint64_t numbers[] = {0, bits(-0.0), 1, bits(-1), bits(0x1p53), bits(INFINITY), bits(-INFINITY), bits(NAN), ~0ull, ~0ull << 50};
  lua_State *ours = luaL_newstate(), *theirs = luaL_newstate();
  const struct stack_table *registry = lua_topointer(ours, LUA_REGISTRYINDEX);
  for (int i = 0; i < 3000; i++) {
    const int key = i % 3 ? i / 3 : -i, ref = i * 7 % 1201 - 100, top = lua_gettop(ours);
    double number;
    memcpy(&number, &numbers[i % 10], 8);
    BOTH((lua_pushfstring(L, i % 2 ? "%d" : "text %d", i), lua_rawseti(L, LUA_REGISTRYINDEX, key)));
    switch (i % 7) {
    case 0: lua_pushnil(ours), (lua_pushnil)(theirs); break;
    case 1: case 2: lua_pushnumber(ours, number), (lua_pushnumber)(theirs, number); break;
    case 3: BOTH(lua_pushinteger(L, -i)); break;
    case 4: stack_insert(ours, 1 + i % top), lua_insert(theirs, 1 + i % top); break;
    default: stack_push_ref(ours, registry, ref), lua_rawgeti(theirs, LUA_REGISTRYINDEX, ref);
    }
    SAME(lua_gettop(ours), (lua_gettop)(theirs));
    SAME(stack_of(ours)->end - stack_of(ours)->top, stack_of(theirs)->end - stack_of(theirs)->top);
  }
  for (int top = lua_gettop(ours), i = 1; i <= top + 1; i++) {
    const int at = i % 2 || i > top ? i : i - top - 1;
    size_t size = 1, their_size = 2;
    SAME(lua_type(ours, at), (lua_type)(theirs, at));
    SAME(bits(lua_tonumber(ours, at)), bits((lua_tonumber)(theirs, at)));
    const char *text = lua_tolstring(ours, at, &size), *their_text = (lua_tolstring)(theirs, at, &their_size);
    SAME(size, their_size);
    SAME(strcmp(text ? text : "none", their_text ? their_text : "none"), 0);
  }
  return 0;
}
]]

-- Builds and runs the check, or `main`, with a sed script applied to the headers. -> the exit status, what was said
local function check_with(script, main)
  local p = P.new(0)
  p:write('main.c', (main or MAIN) .. 'void ties_avoid_at(lua_State *L, int at) {}') -- rounding is not part of the layout
  local status, said = P.sh((([[(mkdir -p DIR/script/language &&
    cp src/script/language/layout.h src/script/language/stack.h DIR/script/language && sed -i '%s' DIR/script/language/*.h &&
    $CC -std=gnu23 -IDIR -Isrc -ffunction-sections -Wl,--gc-sections $(cat build/.luajit) -o DIR/check DIR/main.c \
      src/script/language/stack.c $(pkg-config --cflags --libs luajit) &&
    DIR/check) 2>&1]])
    :gsub('DIR', p.dir)):format(script))
  p:close()
  return status, said
end

describe('the layout of LuaJIT', function()
  it('is the known one here', function() assert.same({ 0, '' }, { check_with '' }) end)

  it('is read inline as LuaJIT reads it', function() assert.same({ 0, '' }, { check_with('', SAME) }) end)

  for part, script in pairs {
    state = [[/^struct stack {/,/}/s/other\[2/other[1/]],
    ['stack\'s end'] = [[s/uint64_t \*end;/uint64_t *bottom, *end;/]],
    ['global state'] = [[s/lua_Alloc allocate;/void *other; lua_Alloc allocate;/]],
    text = [[/^struct stack_text {/,/}/s/uint32_t size;/uint32_t before, size;/]],
    ['LuaJIT\'s age'] = 's/^#ifdef LUAJIT_OLD_TEXTS/#ifndef LUAJIT_OLD_TEXTS/',
    table = [[/^struct stack_table {/,/}/s/uint64_t metatable;/uint64_t before, metatable;/]],
    userdata = [[/^struct stack_userdata {/,/}/s/other\[2/other[1/]],
    closure = [[/^struct stack_closure {/,/}/s/other\[6/other[5/]],
    tag = 's/STACK_TEXT = 4/STACK_TEXT = 6/',
  } do
    it('ends the process with one line if a ' .. part .. ' differs', function()
      local status, said = check_with(script)
      assert.equal(78, status, said)
      assert.matches('^tidelock: this LuaJIT has a memory layout [^\n]+ build tidelock with LuaJIT 2.1[^\n]+\n$', said)
    end)
  end
end)

describe('a LuaJIT that computes differently', function()
  it('is refused before anything is written, except by plain clients', function()
    local p = P.new(0)
    finally(function() p:close() end)
    -- LuaJIT's tonumber calls one of these for a base.
    local source = p:write('other.c', [[
      unsigned long long strtoull(const char *, char **, int);
      unsigned long strtoul(const char *s, char **end, int base) { return strtoull(s, end, base) + (base == 2); }
      unsigned long __isoc23_strtoul(const char *s, char **end, int base) { return strtoul(s, end, base); }]])
    compiler.library(p:path 'other.so', source)
    local function run(words) return P.sh(('LD_PRELOAD=%s %s %s 2>&1'):format(p:path 'other.so', P.BIN, words)) end
    local data = ' --data ' .. p:path 'data'
    for _, words in ipairs { 'start' .. data, 'restore file' .. data, 'recover' .. data, 'check examples/kv.lua', 'run -e return', 'dev' } do
      local status, said = run(words)
      assert.equal(78, status, said)
      assert.matches('^tidelock: services would compute differently with this LuaJIT %(tonumber%); build tidelock with', said)
    end
    assert.is_nil((io.open(p:path 'data')))
    assert.equal(0, (run 'call --help'))
  end)
end)

describe('the table of programs that make runs', function()
  local p

  -- Runs that step of make, with this file in place of the binary.
  local function make_with(binary)
    assert.equal(0, (P.sh(('cp -R Makefile src %s && mkdir -p %s'):format(p.dir, p:path 'build/release'))))
    p:write('build/release/tidelock', binary)
    return P.sh(([[cd %s && chmod +x build/release/tidelock &&
      env -i PATH="$PATH" make -o build/release/tidelock build/release/.luajit-accepted 2>&1]]):format(p.dir))
  end

  local function exists(name) return P.sh('test -e ' .. p:path(name)) == 0 end

  before_each(function() p = P.new(0) end)
  after_each(function() p:close() end)

  it('refuses a build that passes the test at start-up, and names the first program that differs', function()
    local source = p:write('other.c', 'double modf(double x, double *whole) { return *whole = 7; }')
    compiler.library(p:path 'other.so', source)
    local other = ('LD_PRELOAD=%s %s'):format(p:path 'other.so', select(2, P.sh('realpath ' .. P.BIN)):match '[^\n]+')
    assert.equal(0, (P.sh(other .. " run -e ''")))
    local status, said = make_with(('#!/bin/sh\n%s "$@"\n'):format(other))
    assert.equal(2, status)
    assert.matches('result = { math.modf(a) }   where a = 0\n', said, 1, true)
    assert.same({ false, true }, { exists 'build/release/tidelock', exists 'build/release/tidelock.refused' })
    assert.is_false(exists 'build/release/.luajit-accepted')
  end)

  it('is skipped by a cross build, which says so', function()
    local status, said = make_with('\127ELF' .. ('\0'):rep(60))
    assert.equal(0, status, said)
    assert.matches('This is a cross build, so its LuaJIT is not checked', said)
  end)
end)

-- These cases can fail only with LUAJIT_ENABLE_LUA52COMPAT, as on Debian testing.
describe('on every LuaJIT', function()
  local p
  before_each(function() p = P.new(0) end)
  after_each(function() p:close() end)

  it('a script gets os.execute, pairs and ipairs of Lua 5.1', function()
    local script = p:write('script.lua', [[
      print(os.execute 'true', os.execute 'exit 3', os.execute 'kill -9 $$', os.execute())
      local list = setmetatable({ 'a' }, { __pairs = error, __ipairs = error })
      for key, value in pairs(list) do print(key, value) end
      for key, value in ipairs(list) do print(key, value) end]])
    assert.equal('0\t768\t9\t1\n1\ta\n1\ta\n', p:says('run ' .. script, 0))
  end)

  it('check reads a service that has goto as a name', function()
    local service = p:write('steps.lua', [[
      local steps = { name = 'steps', version = 1, state = { places = 'map' }, commands = {} }
      function steps.commands.move(ctx, goto) ctx.db.places:putt('here', goto) end
      return steps]])
    assert.matches('steps.lua:2:[^\n]*putt', (select(2, p:run('check ' .. service))))
  end)
end)
