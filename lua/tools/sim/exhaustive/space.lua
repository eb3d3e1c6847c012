-- tools/sim/exhaustive/space.lua: says which orders a search tries: the calls, the clients and the times, from a service and its author's plan.
--
--   space   bundles, mount, seed; offers: by name, { query, session, returns, allow, internal } of each function; clients: how many have a
--           session; users: how many call as end users; before: calls; forms (tools/sim/exhaustive/forms.lua);
--           origin: 'args', 'workload' or 'plan'; once: a set of names;
--           sources: by command and field, the answers that clients remember; waits: ms that may pass while nothing is due
local forms, ids, world = require 'tools.sim.exhaustive.forms', require 'tools.sim.exhaustive.ids', require 'tools.sim.exhaustive.world'
local branch, node, packed, wire = require 'tools.native.branch', require 'tidelock.node', require 'tools.packed', require 'tidelock.wire'

local space = { ANY = {}, ANSWER = {} } -- the metatables of sim.any and sim.answer

local DAY = 24 * 3600 * 1000
local CLIENTS_MAX, ARGUMENTS_MAX = 4, 200
local FIELDS = { before = 'table', calls = 'table', values = 'table', once = 'table', waits = 'table', clients = 'number' }

local function value_of(bytes) return (select(2, wire.unpack(bytes))) end
local function refuse(format, ...) error(format:format(...), 0) end

local function is_whole(value, low, high) return type(value) == 'number' and value >= low and value <= high and value % 1 == 0 end

-- Returns the whole name of a command or query. where: the place in the plan, for errors
local function full(self, name, where)
  if type(name) ~= 'string' then refuse("%s: expects the name of a command, as in { 'pay', 7 }", where) end
  local whole = name:find('.', 1, true) and name or self.mount .. '.' .. name
  if not self.offers[whole] and not self.open[whole:match '^[^.]*'] then refuse('%s: there is no command or query %s', where, whole) end
  return whole
end

local function pack(value, where)
  if value == nil then return packed.NIL end
  local bytes, why = wire.pack(value)
  return bytes or refuse('%s: %s', where, why)
end

-- Adds a value, sim.any or sim.answer to a slot.
local function fill(self, slot, value, where)
  if getmetatable(value) == space.ANY then
    for i = 1, value.n do fill(self, slot, value[i], where) end
  elseif getmetatable(value) == space.ANSWER then
    local command, field = full(self, value.command, where), value.field or ''
    self.sources[command] = self.sources[command] or {}
    self.sources[command][field] = field == '' and command or command .. '.' .. field
    slot.sources[#slot.sources + 1] = self.sources[command][field]
  else slot.values[#slot.values + 1] = pack(value, where) end
  return slot
end

local function form_of(self, list, where)
  if type(list) ~= 'table' then refuse("%s: expects a call, as in { 'pay', 7 }", where) end
  local form = { name = full(self, list[1], where), slots = {} }
  local last = 1
  for at in pairs(list) do
    last = is_whole(at, 1, ARGUMENTS_MAX + 1) and math.max(last, at) or refuse('%s: expects up to %d arguments, by place', where, ARGUMENTS_MAX)
  end
  for i = 2, last do form.slots[i - 1] = fill(self, { values = {}, sources = {} }, list[i], where) end
  return form
end

--- Returns the call for { 'name', arguments... }. Raises an error that begins with `where`.
function space.call(self, list, where)
  local form, values = form_of(self, list, where), {}
  for i, slot in ipairs(form.slots) do
    values[i] = #slot.values == 1 and #slot.sources == 0 and slot.values[1] or refuse('%s: expects plain values, not a choice', where)
  end
  return forms.call(self.offers, form, values, #values)
end

-- Gives arguments the author's values. A key of `values` is the name of an argument, or COMMAND.ARGUMENT.
local function give_values(self, values)
  local unused = {}
  for key in pairs(values) do unused[key] = true end
  for _, form in ipairs(self.forms) do
    for _, slot in ipairs(form.slots) do
      local own = form.name:match '[^.]*$' .. '.' .. (slot.name or '')
      local key = values[own] and own or values[slot.name] and slot.name
      if key then
        if type(values[key]) ~= 'table' or getmetatable(values[key]) or #values[key] == 0 then refuse('values: %s: expects a list', key) end
        slot.values, slot.rank, unused[key], unused[slot.name] = {}, nil, nil, nil
        for _, value in ipairs(values[key]) do fill(self, slot, value, 'values: ' .. key) end
      end
    end
  end
  if next(unused) ~= nil then refuse('values: no command declares an argument %s', tostring(next(unused))) end
end

local function check_plan(plan)
  for name, value in pairs(plan) do
    if not FIELDS[name] then refuse('a plan has no field %s; there are before calls values once waits clients', tostring(name)) end
    if type(value) ~= FIELDS[name] then refuse('%s: expects a %s', name, FIELDS[name]) end
  end
  if plan.calls and plan.values then refuse('values only applies to generated calls; give either calls or values') end
  if plan.clients and not is_whole(plan.clients, 1, CLIENTS_MAX) then refuse('clients: expects a whole number from 1 to %d', CLIENTS_MAX) end
  for i, ms in ipairs(plan.waits or {}) do
    if not is_whole(ms, 1, world.WAIT_MAX) then refuse('waits[%d]: expects whole ms, from 1 to ten years', i) end
  end
end

local function read_offers(self)
  local m = world.machine(self.bundles, self.seed)
  local _, bytes = m:query('tidelock.commands', packed.list(0, {}), 0)
  self.has_workload = branch.has_hook(m, self.mount, 'workload')
  for _, bundle in ipairs(self.bundles) do self.has_invariant = self.has_invariant or branch.has_hook(m, value_of(bundle)[3], 'invariant') end
  m:close()
  for mount, interface in pairs(value_of(bytes)) do
    self.open[mount] = interface.open
    for name, offer in pairs(interface.commands) do self.offers[mount .. '.' .. name] = offer end
    for name, offer in pairs(interface.queries) do self.offers[mount .. '.' .. name], offer.query, offer.session = offer, true, nil end
  end
end

--- Returns a space without forms: enough to play one order. files: the service, then those that it calls. Raises an error for a bad plan.
function space.bare(files, plan, seed)
  check_plan(plan)
  local self = { bundles = {}, seed = seed, offers = {}, open = {}, before = {}, forms = {}, sources = {}, once = {}, clients = 0,
    users = plan.clients or 2 }
  for i, file in ipairs(files) do
    local bundle, why = node.bundle('', file)
    self.bundles[i] = bundle or error(why, 0)
  end
  self.bundle, self.mount = self.bundles[1], value_of(self.bundles[1])[3]
  table.insert(self.bundles, table.remove(self.bundles, 1)) -- its init may call the others
  read_offers(self)
  for _, offer in pairs(self.offers) do if offer.session then self.clients = plan.clients or 2 end end
  for i, list in ipairs(plan.before or {}) do self.before[i] = space.call(self, list, ('before[%d]'):format(i)) end
  for _, name in ipairs(plan.once or {}) do
    name = full(self, name, 'once')
    self.once[name] = not (self.offers[name] or {}).query or refuse('once: %s is a query; name commands', name)
  end
  return self
end

local function reads_clock(bundles)
  local text = table.concat(bundles)
  return text:find 'ctx%.now%f[^%w_]' or text:find 'os%.time%f[^%w_]' or text:find 'os%.date%f[^%w_]'
end

--- Returns the whole space. stop(): true when there is no more time
function space.new(files, plan, seed, stop)
  local self = space.bare(files, plan, seed)
  self.shape = value_of(node.describe(self.bundle))
  self.waits = plan.waits or { reads_clock(self.bundles) and DAY or nil }
  self.origin = plan.calls and 'plan' or self.has_workload and not plan.values and 'workload' or 'args'
  for i, list in ipairs(plan.calls or {}) do self.forms[i] = form_of(self, list, ('calls[%d]'):format(i)) end
  if self.origin == 'workload' then self.forms = forms.drawn(self.bundle) end
  if self.origin == 'args' then
    self.forms = forms.declared(self.mount, self.bundle, self.shape, self.offers)
    give_values(self, plan.values or {})
    ids.link(self, stop)
    for _, form in ipairs(self.forms) do forms.narrow(form) end
  end
  if #self.forms == 0 then refuse('%s has no commands to call: list calls in a plan, or give it a function workload(ctx)', self.mount) end
  return self
end

return space
