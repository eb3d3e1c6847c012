-- Random edits of any Lua data in rows, compared with plain Lua; and damaged stored forms. A second replica varies its collector and the layout
-- of its tables, and is rebuilt from snapshots and exports.
local core = require 'spec.support.core'
local graphs = require 'spec.support.random_graphs'
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'
local snapshot = require 'spec.support.snapshot'
local C = core.load 'tools/test/instrument.h'

local INSTRUMENTS = { C.INSTRUMENT_TABLES_HASHED, C.INSTRUMENT_TABLES_OVERSIZED, C.INSTRUMENT_GC_ALWAYS + C.INSTRUMENT_TABLES_HASHED }
local JSON_LINES = assert(io.open 'examples/formats/jsonl.lua'):read '*a'

local function new_replica(seed) return machine.new { t = graphs.SERVICE, instruments = seed and INSTRUMENTS[seed % #INSTRUMENTS + 1] } end
local function any(list) return list[math.random(#list)] end
local function export(m, map) return assert(m:query('tidelock.rows', 't', map)).rows end
local function import(m, map, rows) return m:entry(machine.C.ENTRY_IMPORT, machine.pack { 't.' .. map, false, '', '', rows }) end

-- Returns a machine that was built from a snapshot; or nil, why.
local function restored(m, format)
  local options = { format = format and assert(machine.format(format)) }
  return snapshot.with_disk(function(disk)
    local status, why = snapshot.take(m, disk, 'a', options)
    if status ~= 'OK' then return nil, why end
    return (assert(snapshot.build(disk, 'a', options)))
  end)
end

local function imported(m, seed)
  local fresh = new_replica(seed)
  for _, map in ipairs(graphs.MAPS) do
    for _, row in ipairs(export(m, map)) do
      local ok, err = import(fresh, map, { { row.key, row.value } })
      assert(ok, err.message)
    end
  end
  return fresh
end

-- Runs `call(m, ...)`, and returns all that replicas must agree on.
local function observe(m, call, ...)
  local before = m:status().spent
  local results = { call(m, ...) }
  return { results = results, cost = tonumber(m:status().spent - before), rows = m.own:rows(), indexes = m.own:indexes() }
end

describe('random graphs in rows', function()
  it('change as in plain Lua, with the same costs and stored bytes on each replica', function()
    local first, last = seeds.range(12)
    for seed in seeds.each(first, last) do
      math.randomseed(seed)
      local m, other, model = new_replica(), new_replica(seed), graphs.model()
      for i = 1, 30 do
        local program, choices, where = graphs.program(), math.random(2 ^ 30), ('seed %d, program %d'):format(seed, i)
        local answer, state = model(program, choices)
        local seen = observe(m, m.call, 't.run', program, choices)
        local got, err = seen.results[1], seen.results[2]
        assert.equal(answer, got or err.code == 'NO' and 'NO' or err.message, where)
        assert.equal(state, m:query 't.dump', where)
        assert.same(seen, observe(other, m.call, 't.run', program, choices), where)
        if i >= 20 and i % 3 == 0 then
          local old = other
          other = i == 27 and imported(old, seed) or assert(restored(old, i == 24 and JSON_LINES or nil))
          old.own:close()
          assert.equal(state, other:query 't.dump', where)
        end
      end
      for _, each in ipairs { m, other } do each.own:close() end
    end
  end)
end)

describe('a damaged stored form', function()
  local TAGS = { '%ref', '%const', '%number', '%list', '%pairs', '%class', '%meta', '%other', 'a' }

  local function junk(depth)
    local kind = math.random(depth < 3 and 5 or 2)
    if kind <= 2 then return any { 0, 1, 1, 2, 1.5, 99, true, false, '', '\1v', 'nan', '-inf', 'Vec', 'Set', 'red', 'ITEMS.sword', 'Gone' } end
    return kind == 3 and { unpack({ junk(depth + 1), junk(depth + 1) }, 1, math.random(0, 2)) } or { [any(TAGS)] = junk(depth + 1) }
  end

  -- Adds, replaces or removes one element or field, at any depth.
  local function damage(form)
    local tables = { form }
    local function keys_of(t)
      local keys = {}
      for key in pairs(t) do keys[#keys + 1] = key end
      table.sort(keys)
      return keys
    end
    for _, t in ipairs(tables) do
      for _, key in ipairs(keys_of(t)) do tables[#tables + 1] = type(t[key]) == 'table' and t[key] or nil end
    end
    local t, kind = any(tables), math.random(4)
    if kind == 1 or next(t) == nil then t[t[1] ~= nil and #t + 1 or any(TAGS)] = junk(1)
    elseif kind == 2 then t[t[1] ~= nil and #t or any(keys_of(t))] = nil
    else t[any(keys_of(t))] = junk(0) end
  end

  local function literal(value)
    if type(value) ~= 'table' then return type(value) == 'string' and ('%q'):format(value) or tostring(value) end
    local fields = {}
    for key, inner in pairs(value) do fields[#fields + 1] = ('[%s] = %s'):format(literal(key), literal(inner)) end
    return '{' .. table.concat(fields, ', ') .. '}'
  end

  -- A format that reads `value` in place of each row.
  local function format_with(value)
    return (JSON_LINES:gsub('put%(key, value', function() return 'put(key, ' .. literal(value) end))
  end

  it('gives an error or a value, and the same on each replica', function()
    local first, last = seeds.range(4)
    local accepted, refused = 0, 0
    for seed in seeds.each(first, last) do
      math.randomseed(seed)
      local source, m, other = new_replica(), new_replica(), new_replica(seed)
      for i = 1, 60 do
        source:call('t.run', graphs.program(), math.random(2 ^ 30))
        local map, where = any { 'free', 'typed' }, ('seed %d, round %d'):format(seed, i)
        for _, row in ipairs(export(source, map)) do
          if type(row.value) == 'table' and row.value[1] == '\1v' then
            for _ = 1, math.random(2) do damage(row.value) end
            local stored = observe(m, import, map, { { 1, row.value } })
            assert.same(stored, observe(other, import, map, { { 1, row.value } }), where)
            if i % 20 == 0 then
              local format = format_with(row.value)
              assert.same({ select(2, restored(m, format)) }, { select(2, restored(other, format)) }, where)
              other = assert(restored(other, JSON_LINES))
            end
            local used = observe(m, m.call, 't.touch', map)
            assert.same(used, observe(other, m.call, 't.touch', map), where)
            if stored.results[1] and used.results[1] then accepted = accepted + 1 else refused = refused + 1 end
          end
        end
      end
      for _, each in ipairs { source, m, other } do each.own:close() end
    end
    assert(accepted > 0 and refused > 0, ('%d accepted, %d refused'):format(accepted, refused))
  end)
end)
