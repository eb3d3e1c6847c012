-- Only the folder that owns a field of struct vm writes it. See src/base/owned_by.h.

local FOLDERS = {
  language = { 'src/script/language/' },
  module = { 'src/script/module/' },
  host = { 'src/script/host/', 'src/script/old/' },
  extension = { 'src/script/extension/' },
  tools = { 'src/tools/test/', 'src/tools/replay/' },
}

local FOREIGN_WRITE = 'a file writes a field that another folder owns (OWNED_BY in lua_state.h): call a function of that folder instead'

local function output_of(command)
  local pipe = assert(io.popen(command))
  local text = pipe:read('*a')
  pipe:close()
  return text
end

-- Returns the compiler's command for code of `owner`, in which the fields of all other folders are const.
local function compiler(owner)
  local words = {
    [[$CC -fsyntax-only -std=c23 -D_GNU_SOURCE -DTIDELOCK_VERSION='""' -Isrc $(pkg-config --cflags luajit) -ftrack-macro-expansion=0]],
    [['-DOWNED_BY(folder)=OWNER_##folder']],
  }
  for folder in pairs(FOLDERS) do
    table.insert(words, ('-DOWNER_%s=%s'):format(folder, folder == owner and '' or 'const'))
  end
  return table.concat(words, ' ')
end

-- Returns what the compiler finds in the files whose names begin with `prefix`. The inline functions in the headers of another folder
-- write that folder's fields, so they are judged with their own folder.
local function complaints(command, prefix)
  local found = {}
  for line in output_of(command .. ' 2>&1'):gmatch '[^\n]+' do
    local is_own = line:sub(1, #prefix) == prefix and line:find '^%S+:%d+:%d+: [ew]'
    if is_own or line:find 'fatal error' or line:find 'not found' then table.insert(found, line) end
  end
  return found
end

describe('a field of the vm', function()
  it('has an owner', function()
    local header = output_of('cat src/script/language/lua_state.h'):gsub('/%*.-%*/', '')
    local unmarked = {}
    for _, name in ipairs { 'vm', 'vm_progress', 'vm_upcalls' } do
      for member in header:match('\nstruct ' .. name .. ' {(.-)\n};'):gmatch '[^;]+;' do
        -- Before a star, the mark would protect the object and not the field.
        local mark = member:match('%*%s*OWNED_BY%((%a+)%)') or not member:find('%*') and member:match('OWNED_BY%((%a+)%)')
        local is_marked_inside = member:find 'struct vm_upcalls upcalls;' or member:find 'struct vm_progress progress;'
        if not FOLDERS[mark] and not is_marked_inside then table.insert(unmarked, member:match '^%s*(.-);') end
      end
    end
    assert.same({}, unmarked, 'mark each field with OWNED_BY(the lowest folder that writes it); in a pointer, put the mark behind the star')
  end)

  it('is written by its owner alone', function()
    for owner, folders in pairs(FOLDERS) do
      for _, folder in ipairs(folders) do
        assert.same({}, complaints(('%s %s*.c'):format(compiler(owner), folder), folder), FOREIGN_WRITE)
      end
    end
  end)

  it('is out of reach for all other folders', function()
    local users = output_of [[grep -rlE 'include "script/(language/lua_state|host/vm_private)\.h"' src]]
    for file in users:gmatch '[^\n]+' do
      assert.is_truthy(file:find '^src/script/' or file:find '^src/tools/test/' or file:find '^src/tools/replay/', file)
    end
  end)

  it('cannot be written by another folder, directly or through a pointer', function()
    local function compile(owner, statement)
      local source = '#include "script/language/lua_state.h"\nvoid f(struct vm *vm) { ' .. statement .. ' }'
      return complaints(("echo '%s' | %s -xc -"):format(source, compiler(owner)), '<stdin>')
    end
    local statements = {
      language = { 'vm->lua_bytes_max = 0;', 'budget_of(vm->L)->left = 0;', 'buffer_clear(&vm->scratch.text);',
        'vm->progress.read_clock = 1;' },
      host = { 'vm->mounts = NULL;', 'vm->frame.depth++;', 'vm->upcalls.push_index = NULL;', 'vm->callers[0] = NULL;' },
    }
    for owner, list in pairs(statements) do
      for _, statement in ipairs(list) do
        assert.same({}, compile(owner, statement))
        assert.equal(1, #compile('module', statement), statement)
      end
    end
  end)
end)
