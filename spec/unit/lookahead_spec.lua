-- The lookahead (machine/apply/lookahead.h) expects the rows that calls of a name have used, and survives any command.
local core = require 'spec.support.core'
local pack = require('spec.support.machine').pack
local ffi = core.ffi
local C = core.load('machine/apply/lookahead.h', 'state/key.h')

local function key_of(map, element)
  local key = core.buffer()
  if type(element) == 'number' then C.key_append_number(key, element) else C.key_append_text(key, core.slice(element)) end
  return '\0\0\0' .. string.char(map) .. core.buffer_text(key)
end

describe('the lookahead', function()
  local tree, ahead

  local function entry_of(payload, kind)
    return ffi.new('struct entry', { index = C.LOOKAHEAD_EVERY, term = 1, kind = kind or C.ENTRY_COMMAND, payload = core.slice(payload) })
  end

  -- A command has changed the rows with these keys.
  local function applied(payload, ...)
    for _, key in ipairs { ... } do C.tree_put(tree, core.slice(key), core.slice('v')) end
    C.lookahead_learn(ahead, tree, entry_of(payload))
    C.tree_commit(tree)
  end

  -- Returns the keys that are expected of a command that comes next.
  local function expected(payload, kind)
    local records, keys = core.buffer(), {}
    C.entry_encode(records, entry_of(payload, kind), 0)
    C.lookahead_step(ahead, tree, C.slice_make(records.data, records.size))
    for i = 1, ahead.noted > 0 and tonumber(ahead.firsts[1]) or 0 do keys[i] = core.buffer_text(ahead.keys[i - 1]) end
    return keys
  end

  local function command(name, ...) return pack(name) .. pack { ... } end

  setup(function()
    tree = C.tree_new()
    for i = 1, C.LOOKAHEAD_ROWS do
      local key = ('\0\0\0\20\4%d\0'):format(i)
      C.tree_put(tree, core.slice(key), core.slice('v'))
    end
    C.tree_commit(tree)
  end)
  teardown(function() C.tree_free(tree) end)
  before_each(function() ahead = ffi.gc(ffi.new('struct lookahead'), C.lookahead_close) end)

  it('expects each argument in the map where it was a key', function()
    assert.same({}, expected(command('m.move', 'c', 4, 30)))
    applied(command('m.move', 'a', 2, 30), key_of(3, 'a'), key_of(21, 2), key_of(20, 'a'))
    applied(command('m.note', 'text', 'b'), key_of(22, 'b'))
    assert.same({ key_of(20, 'c'), key_of(21, 4) }, expected(command('m.move', 'c', 4, 30)))
    assert.same({ key_of(22, 'd') }, expected(command('m.note', 'text', 'd')))
    assert.same({}, expected(command('m.other', 'c')))
    assert.same({}, expected(command('m.move', 'c'), C.ENTRY_BATCH))
  end)

  it('keeps what it noted when a command changes nothing, and forgets the oldest name', function()
    for i = 1, C.LOOKAHEAD_COMMANDS + 1 do applied(command('m.c' .. i, 'a'), key_of(20, 'a')) end
    applied(command('m.c2', 'a'))
    assert.same({}, expected(command('m.c1', 'b')))
    assert.same({ key_of(20, 'b') }, expected(command('m.c2', 'b')))
  end)

  it('expects of a query the map of the row that it asked for, if an argument was its key', function()
    local function asked(name, argument, key)
      for _ = 1, C.LOOKAHEAD_EVERY do C.lookahead_learn_query(ahead, tree, core.slice(name), core.slice(pack { argument }), core.slice(key)) end
      if ahead.noted == 0 then return false end
      C.lookahead_add(ahead, core.slice(name), core.slice(pack { 'next' }))
      C.lookahead_begin_call(ahead, tree)
      return ahead.firsts[1] > 0 and core.buffer_text(ahead.keys[0])
    end
    for _, key in ipairs { '', '\0\0', key_of(20, 'b'), key_of(3, 'a') } do assert.is_false(asked('m.get', 'a', key)) end
    assert.equal(key_of(20, 'next'), asked('m.get', 'a', key_of(20, 'a')))
    assert.equal(key_of(21, 'next'), asked('m.find', 7, key_of(21, 7)))
  end)

  it('finds the leaves of some calls together, and of the next ones when those have begun', function()
    local records, starts, count = core.buffer(), {}, C.LOOKAHEAD_CALLS + 3
    applied(command('m.set', '1'), key_of(20, '1'))
    for i = 1, count do
      starts[i] = tonumber(records.size)
      C.entry_encode(records, entry_of(command(i == 2 and 'm.other' or 'm.set', tostring(i))), 0)
    end
    for i = 1, count do
      C.lookahead_step(ahead, tree, C.slice_make(records.data + starts[i], records.size - starts[i]))
      local call = (i - 1) % C.LOOKAHEAD_CALLS
      assert.equal(i == 2 and 0 or 1, tonumber(ahead.firsts[call + 1] - ahead.firsts[call]))
      if i ~= 2 then assert.equal(key_of(20, tostring(i)), core.buffer_text(ahead.keys[ahead.firsts[call]])) end
    end
    assert.equal(0, tonumber(ahead.calls))
  end)

  it('follows no argument that is long or no key, and no command that is cut short', function()
    local whole = command('m.set', 'a', 'b')
    applied(whole, key_of(20, 'a'), key_of(20, 'b'))
    for _, first in ipairs { ('x'):rep(C.LOOKAHEAD_TEXT_BYTES + 1), { 'a' }, 1.5, true } do
      assert.same({}, expected(command('m.set', first, 'b')))
    end
    for size = 0, #whole - 1 do
      local cut = whole:sub(1, size)
      assert.is_true(#expected(cut) < 2)
      applied(cut)
    end
  end)
end)
