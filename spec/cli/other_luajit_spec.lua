-- A LuaJIT whose layout is not the one of script/language/stack.h. Only one LuaJIT is here, so the header is changed instead.
local P = require 'spec.support.processes'

local MAIN = [[
#include <lauxlib.h>
#include "script/language/stack.h"
int main(void) { stack_check_layout(luaL_newstate()); return 0; }
]]

-- Builds and runs the check, with a sed script applied to the header. -> the exit status, what was said
local function check_with(script)
  local p = P.new(0)
  p:write('main.c', MAIN)
  local status, said = P.sh((([[(mkdir -p DIR/script/language && sed '%s' src/script/language/stack.h > DIR/script/language/stack.h &&
    cc -IDIR -o DIR/check DIR/main.c src/script/language/stack.c $(pkg-config --cflags --libs luajit) && DIR/check) 2>&1]])
    :gsub('DIR', p.dir)):format(script))
  p:close()
  return status, said
end

describe('the layout of LuaJIT', function()
  it('is the known one here', function() assert.same({ 0, '' }, { check_with '' }) end)

  for part, script in pairs {
    state = [[/^struct stack {/,/}/s/other\[2/other[1/]],
    ['stack\'s end'] = [[s/uint64_t \*end;/uint64_t *bottom, *end;/]],
    ['global state'] = [[s/lua_Alloc allocate;/void *other; lua_Alloc allocate;/]],
    text = [[/^struct stack_text {/,/}/s/other\[5/other[4/]],
    table = [[/^struct stack_table {/,/}/s/more\[3/more[2/]],
    userdata = [[/^struct stack_userdata {/,/}/s/other\[4/other[2/]],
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
