-- What stops a deploy: the findings of `check` (cli.check.findings), and nothing in a harmless edit.
local P = require 'spec.support.processes'

local p
before_each(function() p = P.new(0) end)
after_each(function() p:close() end)

---@param body string line 2 of a service
---@return string findings
local function findings(body)
  local head = "local M = { name = 's', version = 1, state = { rows = 'map' }, commands = {}, queries = {}, flows = {} }\n"
  local script = p:write('f.lua', "io.write(table.concat(require 'cli.check'.findings(assert(require 'internal.deploy'.build(...))), '\\n'))")
  return p:says(('run %s %s'):format(script, p:write('s.lua', head .. body .. '\nreturn M')), 0)
end

local function flow(body)
  return 'function M.flows.f(flow) ' .. body .. " end function M.commands.go(ctx) ctx.start('f', 'f' .. ctx.id()) end"
end

describe('a deploy', function()
  for name, case in pairs {
    ['a name that ctx lacks'] = { 'function M.commands.go(ctx) return ctx.nothing end', "no field 'nothing'" },
    ['a counter in a local'] = { 'local n = 0 function M.commands.go(ctx) n = n + 1 ctx.db.rows:put(n, true) end', "the counter 'n'" },
    ['another value in a local'] = { 'local n = 1 function M.commands.go(ctx) n = n * 2 ctx.db.rows:put(n, true) end', 'was forgotten' },
    ['a change to a copy'] = { "function M.init(ctx) ctx.db.rows:put('a', { n = 0 }) end "
      .. "function M.commands.go(ctx) local row = ctx.db.rows:get 'a' row.n = row.n + 1 end", ':2: ' },
    ['a copy that is not put, beside one that is'] = { [[function M.init(ctx) for i = 1, 2 do ctx.db.rows:put(i, { n = 0 }) end end
function M.commands.go(ctx)
  local from, to = ctx.db.rows:get(1), ctx.db.rows:get(2)
  from.n = from.n - 1
  to.n = to.n + 1
  ctx.db.rows:put(2, to)
end]], ':5: this writes to the copy' },
    ['a step that assigns a variable of its flow'] = { flow "local n flow.step('a', function() n = 1 end) return n", "assigns 'n'" },
    ['a function in such a step'] = { flow "local n flow.step('a', function() pcall(function() n = 1 end) end) return n", "assigns 'n'" },
  } do
    it('stops at ' .. name, function() assert.matches(case[2], findings(case[1]), 1, true) end)
  end

  for name, body in pairs {
    ['scratch space'] = 'local n function M.commands.go(ctx) n = ctx.id() ctx.db.rows:put(n, true) return n end',
    ['scratch space in a step'] = 'local n ' .. flow "return flow.step('a', function() n = 1 return n end)",
    ["a step's own variable"] = flow "return flow.step('a', function() local n pcall(function() n = 1 end) return n end)",
    ['a change that only a refusal discards'] = [[function M.init(ctx) ctx.db.rows:put('a', { n = 0 }) end
function M.commands.go(ctx)
  local row = ctx.db.rows:get 'a'
  row.n = row.n - 1
  if row.n < 0 then return ctx.db.rows:add('refused', 1) end
  ctx.db.rows:put('a', row)
end]],
    ['a crash without imported rows'] = "function M.commands.go(ctx) return ctx.db.rows:get('config').rate end",
    ['a crash for made-up arguments'] = "M.commands.go = { args = 'day:text', run = function(_, day) return day:match '^%d+%-(%d+)$' + 1 end }",
    ['a command that writes megabytes'] = "function M.commands.go(ctx) for _ = 1, 4 do ctx.emit('t', 'k', ('x'):rep(1e6)) end end",
    ['a command that takes its whole budget'] = "function M.commands.go(ctx) while not ctx.db.rows:get 'done' do end end",
  } do
    it('does not stop at ' .. name, function() assert.equal('', findings(body)) end)
  end
end)

it('harmless edits of the examples give neither a warning nor a finding, unlike similar harmful ones', function()
  assert.equal('', p:says('run spec/cli/tester/example_edits.lua ' .. p:path 'edited.lua', 0))
end)
