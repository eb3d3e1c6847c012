-- A snapshot format that fails is harmless: nodes write the default format instead, and report the error.
local machine = require 'spec.support.machine'
local W = require 'spec.support.replicas'
local room = require 'spec.support.room'

local SERVICE = room.service:gsub("args = 'name', run", "args = 'name:any', run")
local FORMAT = [[return { name = 'f', version = %d,
  write = function(out, view) for m, n, map in view:maps() do for k, v in map:pairs() do %s end end end,
  read = function(inp, ctx)
    while true do
      local more, row = inp:unpack()
      if not more then return true end
      local mount, name, key, value = unpack(row)
      ctx.db[mount][name]:put(key, value)
    end
  end }]]

-- What the format does with a row, and a part of the error.
local FAILURES = {
  raises = { "error 'no ink'", 'no ink' },
  ['exceeds its budget'] = { 'while true do end', 'BUDGET' },
  ['loses rows'] = { '', 'counter.count key "a" is lost' },
  ['cannot read its file'] = { "out:write '\\193'", 'not a MessagePack value' },
  ['fills the disk'] = { "while true do out:write(('x'):rep(65536)) end", 'space' },
}

local function deploy(w, version, for_each_row)
  local hash = w:report(w:leader()).service.format.hash
  local reply = w:call(w:leader(), 'tidelock.deploy', { kind = 'format', mount = '', expect = hash:find '[^0]' and hash or '' },
    machine.format(FORMAT:format(version, for_each_row)))
  assert(reply.ok, reply.message)
end

local function format_error(w, node) return w:report(node).snapshot.format_failed end

describe('a snapshot format', function()
  local function world(nodes) return room.world({ nodes = nodes, bundles = W.bundles { counter = SERVICE } }, 4 * room.MB) end

  for title, case in pairs(FAILURES) do
    it('is replaced by the default format if it ' .. title, function()
      local w = world(1)
      assert.is_true(w:call(0, 'counter.add', 'a').ok)
      deploy(w, 1, case[1])
      local reply = w:snapshot(0)
      assert(reply.ok, reply.message)
      assert.matches(case[2], format_error(w, 0), 1, true)
      assert.equal(format_error(w, 0), reply.value.format_failed)
      w:crash(0)
      w:start(0)
      w:ready()
      assert.equal(reply.value.index, tonumber(w:status(0).snapshot))
      assert.equal(1, w:query(0, 'counter.value', 'a').value)
    end)
  end

  it('is reported until it succeeds, or is replaced', function()
    local w = world(1)
    local function after(value)
      assert.is_true(w:call(0, 'counter.keep', 'a', value).ok and w:snapshot(0).ok)
      return format_error(w, 0)
    end
    deploy(w, 1, "assert(v ~= 'odd', 'an odd row') out:pack { m, n, k, v }")
    assert.matches('an odd row', after 'odd')
    assert.equal('', after 'even')
    assert.matches('an odd row', after 'odd')
    deploy(w, 2, 'out:pack { m, n, k, v }')
    assert.equal('', format_error(w, 0))
    assert.equal('', after 'odd')
  end)

  for _, title in ipairs { 'raises', 'fills the disk' } do
    local case = FAILURES[title]
    it('that ' .. title .. ' on every row loses nothing on small volumes, with a lagging follower and a crash of all nodes', function()
      local w, written, padding = world(3), 0, ('x'):rep(20000)
      local function compact(times)
        for _ = 1, times do
          local snapshot = w:status(w:leader()).snapshot
          repeat
            written = written + 1
            local reply = w:call(w:leader(), 'counter.keep', written, written, padding)
            assert(reply.ok and written < 5000, reply.message or 'the log is not compacted')
          until w:status(w:leader()).base > snapshot
        end
      end
      deploy(w, 1, case[1])
      local lagging = (w:leader() + 1) % 3
      w:crash(lagging)
      compact(10)
      assert.is_true(written * #padding > 4 * room.MB)
      w:start(lagging)
      w:equal()
      assert.equal(1, tonumber(w:status(lagging).received))
      compact(2)
      for node = 0, 2 do assert.matches(case[2], format_error(w, node)) end
      for node = 0, 2 do w:crash(node) end
      w:start_all()
      w:ready()
      w:equal()
      for key = 1, written do assert.equal(key, w:query(lagging, 'counter.value', key).value) end
    end)
  end
end)
