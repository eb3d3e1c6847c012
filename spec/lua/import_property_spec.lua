-- The short path of an import (script/host/flat_rows.c) gives the answers, costs and digests of put. Two machines get the same rows; one of
-- them with nulls after each value, which mean nothing, but which only the general path takes.
local core, machine, seeds = require 'spec.support.core', require 'spec.support.machine', require 'spec.support.seeds'
local pack = machine.pack

local MAPS = { "'map'", "'map'", "{ row = 'a:number [b] [c:bool]' }", "{ row = 'a:int b:text ...' }", "{ row = 'a:number [b] c:bool=true' }",
  "{ row = 'a:number ...', index = { a = 'a' } }", "{ row = ':int' }" }
local MORE = { '', '', '', 'edition = 2,', 'constants = { K = { 1 } },', 'tasks = { send = {} },' }
local NEXT = { '', 'upgrade_row = function(_, _, row) return row end,',
  "migrate = { [2] = function(ctx) ctx.db.rows:put('m', { a = 1, b = 'x' }) return 'more' end }," }
local LIMITS = { quota = { 200, 3000 }, row_bytes = { 64, 90 }, key_bytes = { 16, 40 }, args_bytes = { 1024, 1600 } }
-- Packed, because most are not what a packer writes: long forms, -0, NaN, infinity, 2^53 and beyond, bin for text and str for bytes.
local ODD = { '\204\1', '\208\1', '\202\63\128\0\0', '\203\128\0\0\0\0\0\0\0', '\203\127\248\0\0\0\0\0\0', '\202\127\128\0\0',
  '\207\0\32\0\0\0\0\0\0', '\207\0\32\0\0\0\0\0\1', '\211\255\223\255\255\255\255\255\255', '\207\255\0\0\0\0\0\0\0', '\196\1a', '\161\255',
  '\217\1a', '\192', '\128', '\144', pack '', pack 'a\0b', pack '77', pack(1e300), pack(-2.5), pack(true), pack { 1, 'x' }, pack { a = 1 },
  pack(('x'):rep(1535)), pack(('x'):rep(1536)), pack '\1v', pack { '\1v', 1, { a = 1 } }, pack { '\1v', {}, { a = { ['%number'] = 'inf' } } } }
local NAMES = { pack 'a', pack 'b', pack 'c', pack '', pack '%ref', pack '%class', pack '\1v', '\196\1a', '\161\255', '\1',
  pack(('n'):rep(1536)) }

local function module(version, map, more, prelude)
  return ("%s return { name = 't', version = %d, state = { rows = %s }, %s commands = { id = function(ctx) %s return ctx.id() end } }")
    :format(prelude and 'local n = { 0 }' or '', version, map, more, prelude and 'n[1] = n[1] + 1' or '')
end

local function batch(rows, general, mode)
  local list = {}
  for i, row in ipairs(rows) do -- both forms have the same size
    list[i] = row.expires and '\147' .. row[1] .. row[2] .. pack(row.expires)
      or general and '\148' .. row[1] .. row[2] .. '\192\192' or '\220\0\2' .. row[1] .. row[2]
  end
  return '\149' .. pack 't.rows' .. pack(mode or false) .. '\160\160'
    .. string.char(0xDC, math.floor(#rows / 256), #rows % 256) .. table.concat(list)
end

local function random_rows(random, now)
  local function pick(list) return list[random(#list)] end
  local rows, odds, long = {}, pick { 3, 30, 1000 }, random(8) == 1
  local function usually(packed, others) return random(odds) == 1 and pick(others or ODD) or packed end
  for i = 1, pick { 1, 3, 3, 20, 20, 200 } do
    local fields = { usually('\161a', NAMES) .. usually(pack(random(-300, 70000))),
      usually('\161b', NAMES) .. usually(pack(('é'):rep(long and 760 or random(0, 40)))), random(2) == 1 and '\161c' .. usually '\194' or nil }
    for extra = 1, random(odds * 5) == 1 and pick { 14, 253, 254, 600 } or 0 do fields[#fields + 1] = pack(('f%03d'):format(extra)) .. '\1' end
    local key = random(2) == 1 and random(long and 1e6 or 50) or ('k'):rep(random(odds) == 1 and random(45) or 1) .. random(50)
    rows[i] = { usually(pack(key)), usually(string.char(0xDE, math.floor(#fields / 256), #fields % 256) .. table.concat(fields)),
      expires = random(15) == 1 and now + random(-5, 50) or nil }
  end
  return rows
end

describe('an import of flat rows', function()
  it('makes no Lua values', function()
    local rows, made = {}, {}
    for i = 1, 100 do rows[i] = { pack(i), pack { a = i, b = ('x'):rep(1000) .. i } } end
    for _, general in ipairs { false, true } do
      local m = machine.new { t = module(1, MAPS[3], '') }
      local before = m:status().lua_bytes_given
      assert.is_true((m:entry(17, batch(rows, general))))
      made[general] = tonumber(m:status().lua_bytes_given - before)
    end
    assert.is_true(made[false] < 1000 and made[true] > 100000, made[false] .. ' and ' .. made[true])
  end)

  it('spends the budget at the same row as put, also where the memory is measured on the way', function()
    local rows = {}
    for i = 1, 1500 do rows[i] = { pack(i), pack { a = i } } end
    for budget = 100000, 100090, 7 do
      local seen = {}
      for i = 1, 2 do
        local m = machine.new { t = module(1, MAPS[3], '') }
        assert(m:entry(14, pack(machine.C.RUNTIME_NEWEST) .. pack(0) .. pack(2 ^ 20)) and m:limit('budget', budget))
        seen[i] = { select(2, m:entry(17, batch(rows, i == 2))), m:digest(), tonumber(m:status().spent) }
      end
      assert.equal('BUDGET', seen[1][1].code)
      assert.same(seen[2], seen[1])
    end
  end)

  it('gives the answers, costs and digests of put, under every runtime', function()
    local codes = {}
    for seed in seeds.each(seeds.shifted(1, seeds.most(200))) do
      local random = core.random(seed)
      local function pick(list) return list[random(#list)] end
      local runtime = random(4) == 1 and random(3, machine.C.RUNTIME_NEWEST) or random(4, machine.C.RUNTIME_NEWEST)
      local map, more, prelude = pick(MAPS), pick(MORE), random(4) == 1
      if runtime < 5 and not more:find 'tasks' then more = '' end
      local pair = {}
      for i = 1, 2 do pair[i] = machine.new { runtime = runtime, t = module(1, map, more, prelude) } end
      for step = 1, 8 do
        local kind, payloads
        if random(4) == 1 then
          local name = pick { 'quota', 'row_bytes', 'key_bytes', 'args_bytes' }
          kind, payloads = 10, { pack { name, random(unpack(LIMITS[name])) } }
        elseif random(8) == 1 then -- the limits state_bytes and call_bytes
          kind, payloads = 14, { pack(runtime) .. pack(pick { 4000, 30000, 1e7 }) .. (runtime > 3 and pack(2 ^ random(20, 23)) or '') }
        elseif random(20) == 1 then
          kind, payloads = 8, { pack { kind = 'machine', mount = 't', expect = pair[1]:code_hash 't' }
            .. machine.bundle('t', module(step + 1, map, more .. pick(NEXT), prelude)) }
        else
          local rows, mode = random_rows(random, pair[1].now), runtime > 3 and random(10) == 1 and 'new'
          kind, payloads = 17, { batch(rows, false, mode), batch(rows, true, mode) }
        end
        local seen = {}
        for i, m in ipairs(pair) do
          m.now = m.now + 10
          local ok, answer = m:entry(kind, payloads[i] or payloads[1])
          if not ok then codes[answer.code] = true end
          seen[i] = { ok, answer, m:digest(), tonumber(m:status().spent), tonumber(m:status().next_due_ms) }
        end
        assert.same(seen[2], seen[1], ('seed %d, step %d'):format(seed, step))
      end
    end
    for code in ('BAD_ARGS BUSY EXISTS QUOTA TOO_LARGE'):gmatch '%S+' do assert.is_true(codes[code], code) end
  end)
end)
