-- Generates services with constants, edits them, and compares the review of each deploy with what untouched rows answer.
--   tidelock run spec/cli/tester/random_edits.lua FIRST LAST
local deploy, review, wire = require 'internal.deploy', require 'internal.review', require 'tidelock.wire'
local one_machine = require 'tools.rehearsal.one_machine'
local machine, sorted = require 'tools.native.machine', require 'internal.names'.sorted

local C = require 'ffi'.C
local ENTRIES = { command = C.ENTRY_COMMAND, deploy = C.ENTRY_DEPLOY, migrate = C.ENTRY_MIGRATE }
local KINDS = {
  labelled = '{ label = "$label", price = $price$more }', shared = '{ suit = "hearts", price = $price$more }',
  numbers = '{ price = $price$more }', ordinal = '{ label = "$label", ordinal = $at, price = $price$more }', empty = '{}',
  literal = 'function() return "$label$price" end', closure = 'make("$label", $price)',
  class = 'class { run = function() return "$label$price" end$more }', nested = '{ label = "$label", part = { price = $price$more } }',
  object = 'setmetatable({ label = "$label", price = $price$more }, Base)',
  money = '{ label = "$label", part = setmetatable({ price = $price$more }, Base) }',
}
local SHAPES = { -- what is declared, and what only code uses
  list = { 'LIST = LIST', '' }, keys = { 'KEYS = KEYS', '' }, both_by_key = { 'KEYS = KEYS, LIST = LIST', '' },
  both_by_position = { 'LIST = LIST, MAP = KEYS', '' }, list_with_index = { 'LIST = LIST', 'KEYS' },
  keys_with_menu = { 'KEYS = KEYS', 'MENU' }, keys_with_labels = { 'KEYS = KEYS', 'LABELS' },
}
local SOURCE = [[$comment
local Base, A, B = { tax = $tax }, { mood = 'a$mood' }, { mood = 'b' }
Base.__index, A.__index, B.__index = Base, A, B
function Base.run() return $method end
local function make(label, price) return function() return label .. price end end
local function class(t) t.__index = t return t end
local LIST, KEYS, LABELS, TRUTH = {}, {}, {}, {} -- the comparison does not follow TRUTH, whose keys are tables
local function held(x) return type(x) == 'table' and x.part or x end
local function add(id, label, x) LIST[#LIST + 1], KEYS[id], LABELS[label], TRUTH[held(x)] = x, x, x, id end
$elements
local MENU, ALIAS = { $menu }, { first = KEYS.$default }
local M = { name = 'm', version = $version, state = { rows = 'map' }, commands = {}, queries = {}, $classes
  vars = { $counter = 0 }, $was
  constants = { A = A, B = B, Base = Base, $declared } }
function M.commands.set(ctx, id) for x, its in pairs(TRUTH) do if its == id then ctx.state.rows[id] = { x = x } end end end
function M.commands.count(ctx) ctx.state.$counter = ctx.state.$counter + 1 end
function M.queries.counted(ctx) return ctx.state.$counter end
function M.queries.other() return #{ $used } end
function M.queries.which(ctx, id) return TRUTH[ctx.state.rows[id].x] end
function M.queries.mood(ctx, id) return ctx.state.rows[id].mood end
function M.queries.show(ctx, id)
  local x = ctx.state.rows[id].x
  return { is_default = $is_default, x = type(x) == 'function' and x()
    or { label = x.label, price = x.price, ordinal = x.ordinal, more = x.more, tax = x.tax, ran = x.run and x.run() } }
end
$migrate
return M]]

local random = math.random
local function pick(list) return list[random(#list)] end
local function fresh(p) p.made = p.made + 1 return { id = 'e' .. p.made, label = 'L' .. p.made, price = 10 * p.made } end
local EDITS = {
  comment = function(p) p.comment = '-- a comment\nlocal unused = {}' end,
  append = function(p) table.insert(p, fresh(p)) end,
  items = function(p)
    pick(p).price = 7
    for _ = 1, 12 do table.insert(p, fresh(p)) end
  end,
  old_price = function(p) -- the old numbers stay, under a new key
    local e = pick(p)
    table.insert(p, { id = e.id .. '_old', label = e.label, price = e.price })
    e.price, p.superseded = e.price + 1, e.id
  end,
  rename = function(p) p.counter = 'serial' end,
  price = function(p) pick(p).price = 10 * random(6) + random(9) end,
  label = function(p) local e = pick(p) e.label = e.label .. 'x' end,
  field = function(p) p.more = ', more = true' end,
  method = function(p) p.method, p.tax, p.mood = 2, random(2), random(2) end,
  insert = function(p) table.insert(p, random(#p), fresh(p)) end,
  remove = function(p) if table.remove(p, random(#p)).id == p.default then p.default = p[1].id end end,
  swap = function(p) local i = random(#p - 1) p[i], p[i + 1] = p[i + 1], p[i] end,
  default = function(p) p.default = pick(p).id end,
  new_default = function(p) table.insert(p, fresh(p)) p.default = p[#p].id end,
  class = function(p) p.class = pick { false, 'A', 'B' } end,
}

local path = os.tmpname()
os.remove(path)
path = path .. '.lua'
local function build(p, version)
  local lines, menu = {}, { unpack(p) }
  for i, e in ipairs(p) do
    e.at, e.more = i, p.more
    lines[i] = ('add(%q, %q, %s)'):format(e.id, e.label, (KINDS[p.kind]:gsub('%$(%a+)', e)))
  end
  table.sort(menu, function(a, b) return a.price < b.price end)
  for i, e in ipairs(menu) do menu[i] = 'KEYS.' .. e.id end
  p.version, p.elements, p.menu, p.used = version, table.concat(lines, '\n'), table.concat(menu, ', '), SHAPES[p.shape][2]
  p.declared = SHAPES[p.shape][1] .. (p.alias and (', %s = ALIAS'):format(p.alias) or '')
  p.classes, p.is_default = p.class and ('classes = { rows = %s },'):format(p.class) or '', p.alias and 'x == held(ALIAS.first)' or 'nil'
  local file = assert(io.open(path, 'w'))
  file:write((SOURCE:gsub('%$([%a_]+)', p)))
  file:close()
  return assert(deploy.build('m=' .. path, 'machine', true))
end

local counts = {}
local function count(what) counts[what] = (counts[what] or 0) + 1 end

-- Returns a machine that runs `before`, with a row for each id. names[i] is the name that row i stores.
local function start(runtime, before, ids)
  local m, index = machine.make { lua_bytes_max = 2 ^ 26, runtime = runtime }, 0
  local node = { machine = m, client = one_machine.client(m), names = {} }
  local function apply(kind, payload)
    index = index + 1
    return m:apply(index, 1, ENTRIES[kind], index, payload)
  end
  function node.deploy(built, hash)
    local ok = apply('deploy', wire.pack { kind = 'machine', mount = 'm', expect = hash } .. built.bundle)
    while ok and m:status().migrating do ok = apply('migrate', wire.pack 'm') end
    return ok
  end
  function node.answers(id)
    local answers = {}
    for _, query in ipairs { 'which', 'show', 'mood', 'counted' } do answers[query] = node.client:raw('m.' .. query, wire.pack { id }) end
    return answers
  end
  assert(node.deploy(before, ''))
  assert(apply('command', wire.pack 'm.count' .. wire.pack {}))
  for i, id in ipairs(ids) do
    assert(apply('command', wire.pack 'm.set' .. wire.pack { id }))
    node.names[i] = node.names[1]
    for _, name in ipairs((select(2, wire.unpack(node.client:raw('tidelock.code', wire.pack { 'm', 'names' }))))) do
      if name ~= node.names[1] then node.names[i] = name end
    end
  end
  return node
end

-- Functions have no fields to find elsewhere, and the number of an element differs at its new place.
local UNTOLD_BY_NUMBERS = { literal = true, closure = true, class = true, ordinal = true }

local function is_shift_evident(p, id, edits)
  for _, e in ipairs(p) do
    if e.id == id then return edits == 1 and not UNTOLD_BY_NUMBERS[p.kind] and p.kind ~= 'shared' end
  end
end

local function try(seed)
  math.randomseed(seed)
  local p = { kind = pick(sorted(KINDS)), shape = pick(sorted(SHAPES)), alias = pick { false, 'DEFAULTS', 'Settings' }, made = 0,
    class = pick { false, false, 'A' }, comment = '', more = '', migrate = '', tax = 1, method = 1, mood = 1, counter = 'last' }
  p.was = SHAPES[p.shape][1]:find 'LIST' and random(4) == 1 and 'was = { LIST = LIST },' or '' -- left over in both versions
  local function expect(holds, what)
    if not holds then count(('FAILED: seed %d (%s, %s): %s'):format(seed, p.kind, p.shape, what)) end
  end
  for i = 1, 5 do p[i] = fresh(p) end
  p.default = pick(p).id
  local before, ids, class = build(p, 1), { p.default, pick(p).id }, p.class
  local node = start(7, before, ids)
  local answers = { node.answers(ids[1]), node.answers(ids[2]) }
  local edits = pick { 1, 1, 2 }
  for _ = 1, edits do EDITS[pick(sorted(EDITS))](p) end
  local built = build(p, 2)
  local reviewed = review.of(node.client, before, built)
  local outcome, named, kinds = reviewed.warnings[1] and 'warned' or 'not warned', {}, {}
  for _, name in ipairs(reviewed.names) do named[name] = true end
  for _, warning in ipairs(reviewed.warnings) do kinds[warning.kind] = true end
  local lines = {}
  reviewed:print(function(...) table.insert(lines, table.concat { ... }) end)
  local function expect_at_top(text)
    expect(edits > 1 or table.concat(lines, '\n', 1, math.min(10, #lines)):find(text, 1, true), 'the first ten lines lack ' .. text)
    expect(not reviewed:leaves_rows(), 'the rows are said to stay')
  end
  local harms = class ~= p.class or p.counter ~= 'last'
  expect((class ~= p.class) == (kinds.class == true), 'the warning about the class is wrong')
  expect((p.counter ~= 'last') == (kinds.renamed == true), 'the warning about the variable is wrong')
  if not node.deploy(built, before.hash) then
    outcome = 'refused'
    expect(kinds.moved or kinds.dropped, 'the review did not predict the refusal')
    local released = start(6, before, ids)
    expect(not released.deploy(built, before.hash), 'runtime 6 accepts what runtime 7 refuses')
    released.machine:close()
    p.migrate = 'M.migrate = { [M.version] = function() end }' -- lets it pass, to show what would have happened
    if not node.deploy(build(p, 2), before.hash) then harms = true end
  end
  for i, name in ipairs(node.names) do
    local was, is = answers[i], node.answers(ids[i])
    assert(was.which and was.show and was.mood)
    if was.show ~= is.show then
      count 'changed answers'
      expect(named[name], name .. ' has changed, and is not named')
      expect_at_top(name)
    end
    if was.mood ~= is.mood then expect_at_top 'class of rows' end
    if was.counted ~= is.counted then expect_at_top 'variable last' end
    if p.superseded == ids[i] and was.show ~= is.show then
      harms = true
      local is_told = reviewed.warnings[1] or edits > 1 or UNTOLD_BY_NUMBERS[p.kind]
      expect(is_told, name .. ' has left its numbers to another key, without a warning')
    end
    expect(was.mood == is.mood or named['class of rows'] or kinds.class, 'the class has changed, and is not named')
    if was.which ~= is.which then
      harms = true
      -- Nothing tells the empty tables of a list apart.
      local is_warned = kinds.moved or kinds.shifted or kinds.replaced or kinds.left_over
      -- A `was` for the list says that rows mean its positions, so only fields that are found elsewhere can contradict it.
      local is_excused = p.kind == 'empty' or p.was ~= '' and not is_shift_evident(p, ids[i], edits)
      -- Two edits can copy an element and move the copy to its position, which only gives that value another key.
      local is_renamed = edits > 1 and p.superseded == ids[i] and was.show == is.show
      expect(is_warned or is_excused or is_renamed, name .. ' is another value, without a warning')
    end
  end
  local harmless = table.concat(node.names):find '%[' and 'harmless, by position' or 'harmless, by key'
  count(('%s: %s'):format(harms and 'another value or class' or harmless, outcome))
  node.machine:close()
end

for seed = tonumber(arg[1]), tonumber(arg[2]) do machine.silently(try, seed) end
os.remove(path)
for _, what in ipairs(sorted(counts)) do print(counts[what], what) end
