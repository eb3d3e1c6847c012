-- An edition only turns calls into errors: a call that meets none has the same answer, cost, events and rows without it.
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'
local services = require 'spec.support.random_services'

local COMMANDS = 40

-- Forms that edition 2 accepts, and forms that it refuses. In these templates, @name stands for a random element of CHOICES[name].
local CHOICES = {
  keys = { 'ctx.all', 'ctx.all', 'nil', '$n', "'a'", "''", '{}', "{ 'a' }", "{ 'a', ctx.all }", "{ 'a', $n }", '{ $n, ctx.all }', '{ ctx.all }',
    "{ prefix = 'a' }", "{ prefix = { 'a', 'b' } }", '{ from = @bound, to = @bound }' },
  bound = { 'ctx.all', 'ctx.all', 'nil', '$n', "'b'" },
  index = { "'n'", "'both'" },
  options = { '', ', { limit = $n }', ', { reverse = true }' },
  selection = { '', 'keys = @keys', 'keys = @keys, limit = $n', 'by = @index, keys = @keys' },
  result = { '', 'return', 'return nil', 'return row', 'return false', 'return $row', 'if not row then return $row end' },
  statement = {
    '$statement', '$statement', '$statement', "rows:put({ @word, $n }, { n = $n, word = @word })", 'say(rows:len(@keys))',
    'say(rows:first(@keys))', 'say(rows:last(@keys))', 'say(rows:clear(@keys, { limit = 1 }))', 'say(rows:count(@index, @keys))',
    'say(rows:one(@index, @keys))', 'for key in rows:pairs(@keys@options) do say(key) end', 'say(rows:list { @selection })',
    'for key in rows:range(@bound, @bound@options) do say(key) end', 'for key in rows:by(@index, @keys@options) do say(key) end',
    'say(rows:page { @selection })', "say(rows:sum { field = 'n', @selection })", 'say(rows:update($n, function(row) @result end))',
    "say(os.time(os.date('*t', 1e9)))",
    'local t = {} for i = 1, 40 do t[i] = i end say(next(t)) rows:put($n, { list = t })',
  },
  word = { "'a'", "'ab'", "'b'" },
}

-- The errors of edition 2 that these services can cause.
local EDITION_ERRORS = {
  'is nil or missing; give a value', 'an element of the selector is nil', 'the selector has %d of the %d fields',
  'a list that selects keys must end with ctx.all', 'a bare string is ambiguous', 'os.time: the table is a local time',
  'update: the function returned nothing', 'this table of the module is not declared',
}

local function is_edition_error(message, code)
  if message:find 'its metatable' then return code:find 'setmetatable' ~= nil end
  for _, pattern in ipairs(EDITION_ERRORS) do
    if message:find(pattern) then return true end
  end
  return false
end

local function expand(template)
  return (template:gsub('@(%a+)', function(name) return expand(CHOICES[name][math.random(#CHOICES[name])]) end))
end

-- Leaves out statements that could hide an error of the edition, read the field itself, or use up the budget.
local function statement()
  local text = services.expand(expand '@statement')
  return (text:find 'pcall' or text:find 'package' or text:find '_G' or text:find 'ctx.index %% 5') and statement() or text
end

local function source()
  local lines = { services.expand(services.HEAD), [[
    m.name, m.version, m.state.rows.index.both, m.tasks = 'x', 1, { 'word', 'n' }, { job = {} }
    m.state.rows.row = '[n:any] [word:any] ...'
    m.flows = { walk = function(flow) return flow.wait('go', '1s') end }
    function m.timers.tick(ctx) ctx.db.said:put(2, ctx.now) end]] }
  for i = 1, COMMANDS do
    lines[#lines + 1] = ('function m.commands.run%d(ctx)\n  local say, _, finish = begin(ctx)\n  local rows, depth, held = ctx.db.rows, 3\n'
      .. '  do %s end\n  do %s end\n  return finish()\nend'):format(i, statement(), statement())
  end
  return table.concat(lines, '\n')
end

local function outcome(m, name)
  local before = m:status().spent
  m.now = m.now + 2
  local answer = { m:call(name) }
  local events = m.events
  m:due()
  return { answer = answer, events = events, cost = tonumber(m:status().spent - before), rows = m.own:rows(), indexes = m.own:indexes() }
end

describe('a generated service', function()
  it('does the same with and without edition 2, in each call that meets no error of the edition', function()
    local succeeded, refused = 0, 0
    local first, last = seeds.range(100)
    for seed in seeds.each(first, last) do
      math.randomseed(seed)
      local text = source()
      local old = machine.new { runtime = 9, x = text .. '\nreturn m' }
      local new = machine.new { runtime = 9, x = text .. '\nm.edition = 2 return m' }
      for i = 1, COMMANDS do
        local name, where = 'x.run' .. i, ('seed %d: %s'):format(seed, text:match('run' .. i .. '%(.-finish%(%)'))
        local _, without = old.own:try(name, machine.pack {}, nil, old.now)
        local ok, with = new.own:try(name, machine.pack {}, nil, new.now)
        if not ok and with ~= without then
          local err = machine.unpack(with)
          assert.equal('SCRIPT_ERROR', err.code, where)
          assert(is_edition_error(err.message, where), where .. '\n' .. err.message)
          refused = refused + 1
        else
          assert.same(outcome(old, name), outcome(new, name), where)
          succeeded = succeeded + (ok and 1 or 0)
        end
      end
      for _, m in ipairs { old, new } do m.own:close() end
    end
    assert.is_true(refused > 0 and succeeded > (last - first + 1) * COMMANDS / 8, ('%d succeeded, %d refused'):format(succeeded, refused))
  end)
end)
