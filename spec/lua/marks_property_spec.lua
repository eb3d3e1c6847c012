-- `next` and pcall put hidden metatables on tables. From runtime 7 on, these marks change no answer and no stored byte.
local machine = require 'spec.support.machine'
local reached = require 'spec.support.reached'
local residue = require 'spec.support.residue'
local seeds = require 'spec.support.seeds'

local CALLS = 24

-- `next` marks a table of 32 keys, or fewer if they have 512 bytes. Packing changes its method after 16 and 256 keys.
local SHAPES = { 'record(3)', 'record(16)', 'record(17)', 'record(31)', 'record(32)', 'record(33)', 'record(256)', 'record(257)',
  'record(20, 511)', 'record(20, 512)', 'list(31)', 'list(32)', 'ctx.map()' }

local HEAD = [[
local function record(count, key_bytes)
  local t = { code = 'NO', message = 'refused' }
  for i = 3, count do t[('k'):rep((key_bytes or 4) - 3) .. (100 + i)] = i end
  return t
end
local function list(count)
  local t = {}
  for i = 1, count do t[i] = i end
  return t
end
local FIXED = { small = record(31), large = record(@size) }
local m = { name = 'x', version = 1, edition = @edition, constants = @constants, vars = { 'last' },
  state = { rows = 'map', out = 'map' }, commands = {}, queries = {}, flows = {} }
function m.commands.start(ctx, name) ctx.start(name, name) end
]]

local SOURCES = { '@shape', 'FIXED.small', 'FIXED.large', 'ctx.state.rows.whole', 'ctx.state.rows.outer.inner', "ctx.db.rows:get 'whole'" }
local HARMLESS = {
  next = { 'local _ = next(t)', 'local _, _ = next(t), next(t)', 'for _ in next, t do end' },
  catch = { 'pcall(error, t)', 'xpcall(error, type, t)', 'pcall(function() pcall(error, t) error(t) end)' },
}
local READS = { 'answer = t', 'answer = ctx.copy(t)', 'answer = getmetatable(t) == nil', 'pcall(error, "other")',
  'local copy = ctx.copy { t, t } answer = copy[1] == copy[2]', "answer = require('tidelock.json').encode(t)",
  'pcall(function() t.added = 1 error "undo" end) answer = t.added',
  "answer = ctx.db.rows:list { where = function() local t = ctx.state.rows.whole @harmless return true end }" }
local WRITES = { '@read', 'ctx.db.out:put(1, t)', 'ctx.db.out:insert(ctx.index, { t, t })', "ctx.db.rows:patch('outer', { more = t })",
  'ctx.db.out:update(2, function() return t end)', 'ctx.state.last = t', 'ctx.state.out[3] = { inner = t }', 't.added = ctx.index',
  'for key in pairs(t) do t[key] = nil end', "ctx.emit('seen', 'key', t)", 'local side = {} ctx.db.out:put(4, { side, side })' }
local FUNCTIONS = {
  commands = 'function m.commands.@name(ctx) local t, answer = @source @harmless @write @harmless @write return answer end',
  queries = 'function m.queries.@name(ctx) local t, answer = @source @harmless @read @harmless @read return answer end',
  flows = "function m.flows.@name(flow) return flow.step('s', function(ctx) local t, answer = @source @harmless @write return answer end) end",
}
local FILL = 'function m.commands.fill_@name(ctx) ctx.state.rows.whole, ctx.state.rows.outer = @shape, { inner = @shape } end'

local function pick(list) return list[math.random(#list)] end

-- Replaces each @word with a random one of its choices. The space keeps it apart from what follows.
local function expand(template, choices)
  return (template:gsub('@(%a+)', function(word) return choices[word] and expand(pick(choices[word]), choices) .. ' ' end))
end

-- Returns a service that still has the word @harmless, and the list of its functions.
local function generate(edition, constants)
  -- The host finds the writes to a module of 8 KiB in another way.
  local lines = { expand(HEAD, { size = { '32', '600' }, edition = { edition }, constants = { constants } }) }
  local calls = {}
  for i = 1, CALLS do
    local call = { name = 'run' .. i, kind = pick { 'commands', 'commands', 'queries', 'flows' } }
    local choices = { name = { call.name }, shape = SHAPES, source = SOURCES, read = READS, write = WRITES }
    call.text = expand(FILL .. '\n' .. FUNCTIONS[call.kind], choices)
    table.insert(lines, call.text)
    table.insert(calls, call)
  end
  return table.concat(lines, '\n') .. '\nreturn m', calls
end

-- Returns the bytes of the rows that are not in `initial`, which has the code.
local function added_rows(m, initial)
  local rows = reached.rows(m)
  for key in pairs(initial) do rows[key] = nil end
  return rows
end

local function outcome(m, call)
  m.initial = m.initial or reached.rows(m)
  assert.same({}, { m:call('x.fill_' .. call.name) })
  local answer
  if call.kind == 'flows' then
    answer = { m:call('x.start', call.name) }
    m:due()
  elseif call.kind == 'queries' then
    answer = { m:query('x.' .. call.name) }
  else
    answer = { m:call('x.' .. call.name) }
  end
  return { answer = answer, events = m.events, rows = added_rows(m, m.initial) }
end

local function compare(runtime, harmless, edition, constants)
  local text, calls = generate(edition, constants)
  local plain = machine.new { runtime = runtime, x = expand(text, { harmless = { '' } }) }
  local marked = machine.new { runtime = runtime, x = expand(text, { harmless = harmless }) }
  local succeeded = 0
  for _, call in ipairs(calls) do
    local expected = outcome(plain, call)
    assert.same(expected, outcome(marked, call), ('a mark matters in edition %s, constants = %s:\n%s'):format(edition, constants, call.text))
    if expected.answer[2] == nil then succeeded = succeeded + 1 end
  end
  assert.is_true(succeeded > CALLS / 4)
  plain.own:close()
  marked.own:close()
end

local function check_seed(runtime, harmless, seed)
  math.randomseed(seed)
  for _, edition in ipairs { '1', '2' } do
    local under = runtime or edition == '1' and 9 or nil -- only stored code has edition 1
    compare(under, harmless, edition, 'nil')
    compare(under, harmless, edition, '{ FIXED = FIXED }')
  end
end

for _, name in ipairs { 'next', 'catch' } do
  describe('an inserted ' .. name, function()
    it('changes no answer, event or row of a generated service', function()
      for seed in seeds.each(seeds.range(5)) do check_seed(nil, HARMLESS[name], seed) end
    end)

    it('does under runtime 6', function()
      assert.error_matches(function() check_seed(6, HARMLESS[name], 1) end, 'a mark matters')
    end)
  end)
end

describe('a caught error', function()
  local function service(size, body)
    local head = expand(HEAD, { size = { size }, edition = { '2' }, constants = { '{ FIXED = FIXED }' } })
    return machine.new { x = head .. 'function m.commands.run(ctx, marks) ' .. body .. ' end return m' }
  end

  for _, statement in ipairs { 'pcall(function() err.message = "other" error "undo" end)', "ctx.db.rows:patch('a', { n = 1 })",
    "ctx.db.rows:update('a', function(row) return row end)" } do
    it('in a row keeps its text after ' .. statement, function()
      local m = service('3', 'ctx.state.rows.a = { err = record(3) } local _, err = pcall(error, ctx.state.rows.a.err) '
        .. statement .. ' return tostring(err)')
      assert.equal('NO: refused', assert(m:call 'x.run'))
    end)
  end

  for _, size in ipairs { '32', '600' } do
    it(('in a constant of %s keys has its mark only until the call ends'):format(size), function()
      local m = service(size, 'if marks then pcall(error, FIXED.large) end return tostring(FIXED.large) == "NO: refused"')
      local function describe_mounts()
        return residue.describe(m, function(place) return place:find '^vm' end)
      end
      assert.is_false(m:call('x.run', false))
      local before = describe_mounts()
      assert.is_true(m:call('x.run', true))
      assert.same({}, residue.differences(before, describe_mounts()))
      assert.is_false(m:call('x.run', false))
    end)
  end
end)
