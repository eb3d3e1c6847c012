-- Moves a stored constant between awkward keys, pastes the `was` that the review prints, and checks what the stored row then means.
--   tidelock run spec/cli/tester/random_advice.lua FILE FIRST LAST
local cli, deploy, review, wire = require 'cli.cli', require 'internal.deploy', require 'internal.review', require 'tidelock.wire'
local machine, one_machine = require 'tools.native.machine', require 'tools.rehearsal.one_machine'

local C, path = require 'ffi'.C, arg[1]
local PIECES = { 'pro', 'old', 'end', 'nil', '2026', '-', '--', '.', ' ', "'", '"', '\\', '[', ']', '[1]', '}', '%', '(', '\n', '\r', '\27',
  'é', '\255', '\226\128\174' }
local WHOLE_KEYS = { '""', '"end"', '"goto"', '"1"', '0', '1', '-7', '100000000000000' }
local HOLDERS = { 'PLANS', 'plans', 'lib.plans' } -- the variable need not have the constant's name
local SOURCE = [[
local OLD, NEW, lib, PLANS, plans = { id = $old_id, price = $price }, { id = $new_id, price = 20 }, {}
$holder = { [$outer] = { $plans } }
return { name = 'm', version = $version, state = { orders = 'map' }, constants = { $root = $holder },
  commands = { buy = function(ctx) ctx.db.orders:put(1, { plan = $bought }) end },
  queries = { price = function(ctx) return ctx.db.orders:get(1).plan.price end },
  $was }]]
local MOVE, LOOKUP = '[$from] = NEW, [$to] = OLD', '$holder[$outer][$from]'
local CASES = { -- the usual kind of warning, and how both versions, or the second, differ from the defaults
  { 'shifted', second = { plans = MOVE } },
  { 'numbers_moved', both = { old_id = 'nil', new_id = 'nil' }, second = { plans = MOVE } },
  { 'left_over', both = { was = 'was = { PLANS = $holder }' }, second = { plans = MOVE } },
  { 'moved', both = { bought = 'OLD' }, second = { plans = MOVE } },
  { 'dropped', second = { plans = '[$to] = OLD' } },
  { 'dropped', second = { root = 'TARIFFS' } },
  { 'replaced', both = { from = '2' }, second = { price = 20, old_id = '"other"' } },
}

local function pick(list) return list[math.random(#list)] end

---@return string source
local function random_key()
  if math.random(4) == 1 then return pick(WHOLE_KEYS) end
  local pieces = {}
  for i = 1, math.random(3) do pieces[i] = pick(PIECES) end
  local escaped = table.concat(pieces):gsub('%W', function(byte) return ('\\%03d'):format(byte:byte()) end)
  return '"' .. escaped .. '"'
end

local function build(values, edits)
  for name, value in pairs(edits or {}) do values[name] = value end
  local file = assert(io.open(path, 'w'))
  file:write((SOURCE:gsub('%$([%a_]+)', values):gsub('%$([%a_]+)', values)))
  file:close()
  return assert(deploy.build('m=' .. path, 'machine', true))
end

local function try(m, case)
  local client, index = one_machine.client(m), 0
  local function apply(kind, payload)
    index = index + 1
    assert(m:apply(index, 1, kind, index, payload))
  end
  local function send(built, hash)
    apply(C.ENTRY_DEPLOY, wire.pack { kind = 'machine', mount = 'm', expect = hash } .. built.bundle)
    while m:status().migrating do apply(C.ENTRY_MIGRATE, wire.pack 'm') end
  end
  local values = { version = 1, root = 'PLANS', holder = pick(HOLDERS), outer = random_key(), from = random_key(), old_id = '"old"',
    new_id = '"new"', price = 10, plans = '[$from] = OLD', bought = LOOKUP, was = '' }
  repeat values.to = random_key() until values.to ~= values.from
  local before = build(values, case.both)
  send(before, '')
  apply(C.ENTRY_COMMAND, wire.pack 'm.buy' .. wire.pack {})

  values.version = 2
  local warning = assert(review.of(client, before, build(values, case.second)).warnings[1], 'no warning')
  local printed = cli.message(warning.text)
  local advised = build(values, { was = assert(printed:match 'was = {.*}', printed) })
  assert(not review.of(client, before, advised).warnings[1], 'a warning remains after: ' .. printed)
  send(advised, before.hash)
  local promised = warning.kind == 'replaced' and 20 or 10 -- only that line confirms the new value
  assert(client:raw('m.price', wire.pack {}) == wire.pack(promised), 'another price after: ' .. printed)
  return warning.kind
end

for seed = tonumber(arg[2]), tonumber(arg[3]) do
  math.randomseed(seed)
  local m = machine.make { lua_bytes_max = 2 ^ 26, runtime = 8 }
  machine.silently(function()
    local ok, result = pcall(try, m, CASES[seed % #CASES + 1])
    print(ok and result or cli.message('FAILED: seed ', seed, ': ', result))
  end)
  m:close()
end
