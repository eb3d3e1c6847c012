-- The table of ctx (src/script/host/ctx.h): released rows stay, and the editor types and the manual have every row.
-- GOLDEN=rewrite (make types) rewrites the editor types.
local P, machine = require 'spec.support.processes', require 'spec.support.machine'

local function read(path)
  local file = assert(io.open(path, 'rb'))
  local text = file:read '*a'
  file:close()
  return text
end

local RELEASED = {
  index = '1 command query policy', term = '1 command query', now = '1 command query policy workload', session = '1 command query',
  id = '1 command', at = '1 command', after = '1 command', cancel = '1 command', emit = '1 command', fail = '1 command query workload',
  call = '1 command query', log = '1 command query policy workload', random = '1 command query policy workload', client = '1 workload',
  map = '1 command query workload', db = '1 command query policy', user = '2 command query', uuid = '2 command',
}

describe('the table of ctx', function()
  local members

  setup(function()
    local status, bytes = P.sh(P.BIN .. [[ run -e 'io.write(require "tidelock.wire".pack(require "tidelock.node".ctx_members()))']])
    assert.equal(0, status)
    members = machine.unpack(bytes)
  end)

  it('has exactly the released rows in runtimes 1 and 2', function()
    local found = {}
    for _, member in ipairs(members) do
      local row = tostring(member.runtime)
      for _, place in ipairs { 'command', 'query', 'policy', 'workload' } do row = member.places[place] and row .. ' ' .. place or row end
      found[member.name] = member.runtime <= 2 and row or nil
    end
    assert.same(RELEASED, found)
  end)

  it('gives the released error for an unknown member', function()
    for runtime, added in ipairs { '', 'user uuid ' } do
      local m = machine.new { runtime = runtime, m = "return { name = 'm', version = 1, commands = { c = function(ctx) return ctx.x end } }" }
      assert.equal('index term now session id at after cancel emit fail call log random ' .. added .. 'map db',
        select(2, m:call 'm.c').message:match "ctx has no field 'x'; there are (.*)")
    end
  end)

  it('is the class tidelock.ctx of the editor types', function()
    local path, fields = 'lua/tidelock/types.lua', {}
    for i, member in ipairs(members) do fields[i] = ('--- %s\n---@field %s %s\n'):format(member.help, member.name, member.type) end
    local before, after = read(path):match '^(.*\n%-%-%-@class tidelock%.ctx\n).-\n(\n.*)$'
    local wanted = before .. table.concat(fields) .. after
    if os.getenv 'GOLDEN' == 'rewrite' then
      local file = assert(io.open(path, 'wb'))
      file:write(wanted)
      file:close()
    end
    assert(read(path) == wanted, path .. ' is out of date: run make types')
  end)

  it('is described in the manual', function()
    local page = read 'lua/help/api.md'
    for _, member in ipairs(members) do assert.truthy(page:find('ctx%.' .. member.name .. '%f[^%w_]'), member.name) end
  end)
end)
