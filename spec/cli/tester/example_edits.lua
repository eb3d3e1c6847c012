-- Edits the examples, and prints each edit for which a deploy would not stop at exactly the expected kinds, on a state with rows and work.
--   tidelock run spec/cli/tester/example_edits.lua FILE
local check, deploy, review = require 'cli.check', require 'internal.deploy', require 'internal.review'
local generated, machine, test = require 'tools.test.random_calls', require 'tools.native.machine', require 'tidelock.test'
local one_machine = require 'tools.rehearsal.one_machine'

local path = assert(arg[1])

---@class example_edit
---@field [1] string the example
---@field [2] string? text to replace everywhere
---@field [3] string? its replacement
---@field add string? code at the end of the new version, in which M is the module
---@field base string? such code in both versions, before the replacement
---@field jump integer? by how much the version grows; nil: 1
---@field stops string? the kinds of the warnings; nil: there are none

local TIERS = [[local TIERS = { { name = 'basic', fee = 1 }, { name = 'gold', fee = 2 } } M.constants.TIERS = TIERS
  M.state.tiers = 'map' function M.init(ctx) ctx.state.tiers.ann = { TIERS[2] } end]]
local CLASSED = 'function M.init(ctx) ctx.db.heroes:put("old", Hero.new()) end'
local KEEP_ROW = ' function M.upgrade_row(_, _, row) return row end'

---@type table<string, example_edit>
local EDITS = {
  ['a comment'] = { 'checkout', '-- Ends an order.', '-- Closes an order,\n-- for good.' },
  ['a command'] = { 'checkout', add = "M.commands.forget = { args = 'item', run = function(ctx, item) ctx.db.ended:del(item) end }" },
  ['a query'] = { 'seats', add = 'function M.queries.taken(ctx) return ctx.db.taken:len() end' },
  ['a removed query'] = { 'lock', add = 'M.queries.waiting = nil' },
  ['a renamed command'] = { 'orders', 'commands.pay', 'commands.settle' },
  ['an optional field'] = { 'checkout', "total:int'", "total:int [shelf]'" },
  ['a field with a default'] = { 'orders', 'paid:bool', 'paid:bool gift:bool=false' },
  ['a value of an enum'] = { 'checkout', '|unclear)', '|unclear|returned)' },
  ['an index'] = { 'orders', "customer = 'customer'", "customer = 'customer', item = 'item'" },
  ['an index function'] = { 'quest', "heroes = 'map'", 'heroes = { index = { gold = function(_, hero) return hero.gold end } }' },
  ['a map'] = { 'queue', add = "M.state.paused = 'map'" },
  ['a renamed map'] = { 'kv', 'db.rows', 'db.keys', add = "M.state = { keys = { was = 'rows' } }" },
  ['a variable'] = { 'kv', add = 'M.vars = { hits = 0 }' },
  ['an optional argument'] = { 'orders', "number [note]'", "number [note] [coupon]'" },
  ['a renamed argument'] = { 'orders', "args = 'customer item", "args = 'buyer item" },
  ['a wider argument'] = { 'quest', 'chars(1..40)', 'chars(1..80)' },
  ['a changed default'] = { 'checkout', '=1h', '=2h' },
  ['a task'] = { 'checkout', '  refund = {},', '  refund = {}, mail = {},' },
  ['a longer lease'] = { 'checkout', "lease = '3s'", "lease = '9s'" },
  ['a flow'] = { 'checkout', add = "function M.flows.audit(flow) flow.step('count', function(ctx) return ctx.db.stock:len() end) end" },
  ['a changed step'] = { 'checkout', "ctx.db.ended:add(state, 1)", "ctx.db.ended:add(state, 1) ctx.emit('ended', flow.id)" },
  ['a timer'] = { 'queue', add = "function M.timers.report(ctx) ctx.emit('jobs', 'all', ctx.db.jobs:len()) end" },
  ['a schedule'] = { 'orders', add = "M.timers = { count = { every = '1h', run = function(ctx) ctx.emit('hour', 'full') end } }" },
  ['a hook'] = { 'seats', add = "function M.on_expire(ctx, _, seat) ctx.emit('free', seat) end" },
  ['another allow'] = { 'seats', "role = 'staff'", "role = 'manager'" },
  ['a changed limit'] = { 'seats', 'PER_USER = 4', 'PER_USER = 6' },
  ['a changed message'] = { 'quest', 'finish your fight first', 'you are in a fight' },
  ['a renamed local'] = { 'quest', 'FULL_HEALTH', 'HEALTH_MAX' },
  ['a renamed function'] = { 'lock', 'hand_over', 'pass_on' },
  ['reordered functions'] = { 'quest', 'function Hero:a() end function Hero:b() end', 'function Hero:b() end function Hero:a() end',
    base = 'function Hero:a() end function Hero:b() end' },
  ['scratch space'] = { 'kv', add = 'local sum function M.commands.sum(ctx) sum = 0 for _ in ctx.db.rows:pairs() do sum = sum + 1 end end' },
  ['a constant'] = { 'quest', add = "M.constants.ARMOUR = { mail = { name = 'mail' } }" },
  ['the first constant'] = { 'checkout', add = "M.constants = { CARRIERS = { post = { name = 'post' } } }" },
  ['a key of a constant'] = { 'quest', 'local WEAPONS = {', "local WEAPONS = { axe = { name = 'axe', damage = 2, price = 0 }," },
  ['a number in a constant'] = { 'quest', 'damage = 2,', 'damage = 3,' },
  ['a label in a constant'] = { 'quest', "name = 'stick'", "name = 'cudgel'" },
  ['a number in a list'] = { 'quest', 'fee = 2', 'fee = 3', base = TIERS },
  ['a longer list'] = { 'quest', 'fee = 2 }', "fee = 2 }, { name = 'vip', fee = 3 }", base = TIERS },
  ['a method'] = { 'quest', add = 'function Hero:is_rich() return self.gold > 100 end' },
  ['an edited method'] = { 'quest', 'self.gold = 0', 'self.gold = math.floor(self.gold / 2)' },
  ['a class for plain rows'] = { 'orders',
    add = 'local Order = {} Order.__index = Order function Order:total() return self.count * self.price end M.classes = { orders = Order }' },
  ['a call of a service that comes later'] = { 'orders', add = "function M.commands.bill(ctx) return ctx.call('billing.send') end" },
  ['a migrate with open flows'] = { 'checkout', add = 'M.migrate = { [M.version] = function(ctx) ctx.db.ended:add("shipped", 0) end }' },
  ['a migrate of rows with a class'] = { 'quest', base = CLASSED, add = 'M.migrate = { [M.version] = function() end }' },
  ['a removed migrate'] = { 'orders', base = 'M.migrate = { [M.version] = function() end }', add = 'M.migrate = nil' },
  ['a jump of the version'] = { 'checkout', jump = 20270101 },
  ['a jump with a default and a migrate'] = { 'orders', 'paid:bool', 'paid:bool gift:bool=false', jump = 10,
    add = 'M.migrate = { [M.version] = function() end }' },
  ['a jump over a migrate'] = { 'orders', jump = 2, add = 'M.migrate = { [M.version - 1] = function() end, [M.version] = function() end }' },
  ['a jump with upgrade_row'] = { 'orders', jump = 2, add = 'M.migrate = { [M.version] = function() end }' .. KEEP_ROW },

  ['a jump over a migrate, with upgrade_row'] = { 'orders', jump = 2, stops = 'skipped',
    add = 'M.migrate = { [M.version - 1] = function() end }' .. KEEP_ROW },
  ['a jump over a migrate, with a default'] = { 'orders', 'paid:bool', 'paid:bool gift:bool=false', jump = 2, stops = 'skipped',
    add = 'M.migrate = { [M.version - 1] = function() end, [M.version] = function() end }' },
  ['a migrate for the deployed version'] = { 'orders', stops = 'skipped', add = 'M.migrate = { [M.version - 1] = function() end }' },
  ['an argument in the middle'] = { 'orders', "number [note]'", "number [coupon] [note]'", stops = 'reordered' },
  ['swapped arguments'] = { 'orders', "args = 'customer item", "args = 'item customer", stops = 'reordered' },
  ['a replaced element of a list'] = { 'quest', "'gold', fee = 2", "'vip', fee = 3", base = TIERS, stops = 'replaced' },
  ['a class with defaults'] = { 'orders', add = "M.classes = { orders = { __index = { note = 'none' } } }", stops = 'class' },
  ['upgrade_row of rows with a class'] = { 'quest', base = CLASSED, add = KEEP_ROW, stops = 'conversion' },
}

---@param source string
---@param code string?
---@return string
local function append(source, code)
  local body, name = source:match '^(.*\n)return ([%w_]+)\n$'
  return ('%slocal M = %s\n%s\nreturn %s\n'):format(body, name, code or '', name)
end

---@param source string
---@return table built
local function build(source)
  local file = assert(io.open(path, 'w'))
  file:write(source)
  file:close()
  return assert(deploy.build(path, 'machine', true))
end

---@param built table
---@return tidelock.test.host host after generated calls
local function populate(built)
  local bundles = { [built.mount] = built.bundle }
  local h = test.host_of(bundles, { seed = 1 })
  for _, step in ipairs(generated.steps(bundles, 1, 120, { pauses = { 1 } })) do
    h.clock = step.at
    h:step(step)
  end
  local rows = 0
  for _, count in pairs(deploy.count_rows(one_machine.client(h.machine), built.mount) or {}) do rows = rows + count end
  assert(rows > 0, 'there are no rows')
  assert(not next(built.shape.flows) or h:query(built.mount .. '.tasks.counts').flows.open > 0, 'no flow is open')
  return h
end

---@param edit example_edit
local function try(edit)
  local file = assert(io.open('examples/' .. edit[1] .. '.lua'))
  local source = append(file:read '*a', edit.base)
  file:close()
  local before = build(source)
  source = source:gsub('version = (%d+)', function(version) return 'version = ' .. version + (edit.jump or 1) end, 1)
  if edit[2] then
    assert(source:find(edit[2], 1, true), 'the example has changed')
    source = source:gsub(edit[2]:gsub('%p', '%%%0'), edit[3])
  end
  local built, h = build(append(source, edit.add)), populate(before)
  local kinds, texts = {}, check.findings(built)
  assert(not texts[1], texts[1])
  for i, warning in ipairs(review.of(one_machine.client(h.machine), before, built).warnings) do
    kinds[i], texts[i] = warning.kind, warning.text
  end
  assert(table.concat(kinds, ' ') == (edit.stops or ''), texts[1] or 'there is no warning')
  local ok, err = h:deploy(path)
  assert(ok, err and err.message)
  h:close()
end

for name, edit in pairs(EDITS) do
  local ok, why = pcall(machine.silently, try, edit)
  if not ok then print(name, why) end
end
