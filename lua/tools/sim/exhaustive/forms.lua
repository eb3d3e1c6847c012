-- tools/sim/exhaustive/forms.lua: the calls that clients choose from: made up from declared args, or drawn from a workload.
--
-- A form stands for the calls of one command that have each combination of its slots' values.
--
--   form   name, slots; lenient, single: as of a call (tools/sim/exhaustive/world.lua)
--   slot   values: packed; sources: the answers whose ids it takes, too (tools/sim/exhaustive/answers.lua); name, kind: where it is declared
local schema, clients = require 'internal.schema', require 'tools.native.random_calls'
local packed, sorted, wire = require 'tools.packed', require 'internal.names'.sorted, require 'tidelock.wire'
if jit then jit.off(true, true) end

local forms = { EACH = 8 } -- made-up or drawn calls of one command

local NIL = packed.NIL
local DRAWS, FEW, SINGLES = 10000, 12, 4 -- of a workload: calls that are drawn; all are taken up to so many; of those that never repeat
local TEXT_BYTES = 64 * 1024

--- Makes a call of packed arguments. offers: by name, what the services have
function forms.call(offers, form, list, count)
  while count > 0 and list[count] == NIL and form.declared do count = count - 1 end
  local bytes, offer = packed.list(count, list), offers[form.name] or {}
  return { name = form.name, args = bytes, payload = wire.pack(form.name) .. bytes, query = offer.query, session = offer.session,
    allow = offer.allow, lenient = form.lenient, single = form.single }
end

local function values_of(slot, known)
  local list, has = {}, {}
  local function add(values)
    for _, value in ipairs(values or {}) do
      if not has[value] then list[#list + 1], has[value] = value, true end
    end
  end
  add(slot.values)
  for _, source in ipairs(slot.sources) do add(known[source]) end
  return list
end

--- Returns all calls of a list of forms, each once, for clients that know these ids; nil: there are more than `most`.
function forms.expand(offers, list, known, most)
  local calls, has, made = {}, {}, 0
  for _, form in ipairs(list) do
    local domains, chosen, count = {}, {}, 1
    for i, slot in ipairs(form.slots) do
      domains[i] = values_of(slot, known)
      count = count * #domains[i]
    end
    made = made + count
    if made > most then return nil end
    for number = 0, count - 1 do
      local rest = number
      for i = #domains, 1, -1 do chosen[i], rest = domains[i][rest % #domains[i] + 1], math.floor(rest / #domains[i]) end
      local call = forms.call(offers, form, chosen, #domains)
      if not has[call.payload] then calls[#calls + 1], has[call.payload] = call, true end
    end
  end
  return calls
end

-- --- declared arguments --------------------------------------------------------------------------------------------------------------

local function within(arg, wanted) return math.min(math.max(wanted, arg.least or -math.huge), arg.most or math.huge) end

-- Returns one or two values of a type, or all of an enum.
local function two_values(arg, kind)
  local row = schema.type(kind)
  if arg.enum then return { unpack(arg.enum) }
  elseif row.samples then return (select(2, wire.unpack(wire.json_pack(row.samples))))
  elseif row.base == 'ms' then return { within(arg, 1000) }
  elseif row.base == 'text' then
    local size = math.min(within(arg, 1), TEXT_BYTES)
    return { ('a'):rep(size), size > 0 and ('b'):rep(size) or nil }
  end
  local first = within(arg, 1)
  local second = within(arg, first + 1) ~= first and within(arg, first + 1) or within(arg, first - 1)
  return { first, second ~= first and second or nil }
end

-- Likewise for an argument or a field. Of a map with declared fields, the first value has only those that it needs.
local function samples_of(arg)
  local values = arg.fields and { {}, {} } or two_values(arg, arg.of or arg.type)
  for name, field in pairs(arg.fields or {}) do
    local inside = samples_of(field)
    if not field.optional then values[1][name] = inside[1] end
    values[2][name] = inside[#inside]
  end
  for i, value in ipairs(arg.of and values or {}) do
    values[i] = {}
    for at = 1, math.min(math.max(arg.least_count or 1, 1), arg.most_count or math.huge, TEXT_BYTES) do values[i][at] = value end
  end
  return values
end

local function slot_of(arg)
  local values = samples_of(arg)
  for i, value in ipairs(values) do values[i] = wire.pack(value) end
  local optional = arg.optional or arg.rest
  if optional then values = { NIL, (not arg.default or arg.type ~= 'ms') and values[1] or nil } end
  local switch = arg.type == 'flag' or arg.type == 'bool' or arg.type == 'ms'
  return { name = arg.name, kind = arg.type, values = values, sources = {}, rank = switch and 1 or optional and 3 or 2 }
end

-- Returns how many arguments the functions take that declare none, by name.
local function counts_of(bundle)
  local counts, maker = {}, clients.new(bundle, (select(2, clients.chance(1))))
  for _ = 1, maker and 2000 or 0 do
    local name, list = maker:make_up()
    if name then counts[name] = math.min(counts[name] or math.huge, #wire.parts(list)) end
  end
  return counts
end

--- Returns a form for each command and query of a service, with one or two values for each argument. shape: of node.describe
function forms.declared(mount, bundle, shape, offers)
  local list, counts = {}, nil
  for _, kind in ipairs { 'commands', 'queries' } do
    for _, name in ipairs(sorted(shape[kind] or {})) do
      local form, text = { name = mount .. '.' .. name, slots = {}, declared = true }, shape[kind][name]
      for i, arg in ipairs(schema.arguments(text or '', shape.state)) do
        form.slots[i] = slot_of(arg)
        form.lenient = form.lenient or (arg.of or arg.type) == 'map' or (arg.of or arg.type) == 'json'
      end
      counts = counts or not text and counts_of(bundle)
      for i = 1, not text and counts[form.name] or 0 do
        form.slots[i], form.lenient = { kind = 'any', values = { wire.pack 'a', wire.pack(1) }, sources = {}, rank = 2 }, true
      end
      if not offers[form.name].internal then list[#list + 1] = form end
    end
  end
  return list
end

--- Leaves a form forms.EACH combinations of made-up values. Flags and times keep their second value first, then the arguments that must be
--- given, from the left, then the others. Values that the author gave are all kept.
function forms.narrow(form)
  local count = 1
  for rank = 1, 3 do
    for _, slot in ipairs(form.slots) do
      if slot.rank == rank and count * #slot.values > forms.EACH then slot.values = { slot.values[1] } end
      if slot.rank == rank then count = count * #slot.values end
    end
  end
end

-- --- a workload ----------------------------------------------------------------------------------------------------------------------

local function before(a, b)
  local x, y = select(2, wire.unpack(a)), select(2, wire.unpack(b))
  if type(x) ~= type(y) then return type(x) < type(y) end
  if type(x) == 'number' or type(x) == 'string' then return x < y end
  return a < b
end

-- Adds up to `room` of the lists, which agree before place `at`, to `out`. It keeps two values at each place: the least and the greatest
-- number, or the first two texts. So calls of different commands meet at the same keys.
local function choose(lists, at, room, out)
  local groups, values = {}, {}
  for _, list in ipairs(lists) do
    local value = list[at]
    if value and not groups[value] then groups[value], values[#values + 1] = {}, value end
    if value then table.insert(groups[value], list) end
  end
  if #values == 0 then out[#out + 1] = lists[1] return end
  table.sort(values, before)
  if room < 2 or #values == 1 then return choose(groups[values[1]], at + 1, room, out) end
  local second = type(select(2, wire.unpack(values[1]))) == 'number' and values[#values] or values[2]
  choose(groups[values[1]], at + 1, room / 2, out)
  choose(groups[second], at + 1, room / 2, out)
end

-- Asks the workload. -> by name, { draws, the different lists of packed arguments }; how many different calls there are
local function draw(bundle)
  local maker, why = clients.new(bundle, (select(2, clients.chance(1))))
  if not maker then error(why, 0) end
  local drawn, has, different = {}, {}, 0
  for i = 1, DRAWS do
    local name, list = maker:next(i % 2 + 1, 0)
    if name then
      local one = drawn[name] or { draws = 0 }
      drawn[name], one.draws = one, one.draws + 1
      if not has[name .. list] then has[name .. list], one[#one + 1], different = true, wire.parts(list), different + 1 end
    end
  end
  return drawn, different
end

--- Returns forms for calls that the module's workload makes for two clients: all if they are few, else some of each command. Where the calls of
--- a command hardly ever repeat, they have ids of their own, and each is made only once.
function forms.drawn(bundle)
  local list, drawn, different = {}, draw(bundle)
  for _, name in ipairs(sorted(drawn)) do
    local all, chosen = drawn[name], {}
    local single = all.draws >= 100 and #all > 0.95 * all.draws
    if single then
      chosen = { unpack(all, 1, SINGLES) }
    elseif different <= FEW or #all <= forms.EACH then
      chosen = all
      table.sort(all, function(a, b) return table.concat(a) < table.concat(b) end)
    else choose(all, 1, forms.EACH, chosen) end
    for _, values in ipairs(chosen) do
      local form = { name = name, slots = {}, single = single or nil }
      for i, value in ipairs(values) do form.slots[i] = { values = { value }, sources = {} } end
      list[#list + 1] = form
    end
  end
  return list
end

return forms
