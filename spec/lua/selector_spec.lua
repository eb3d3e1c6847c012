-- Selectors and ctx.all (script/host/map_selector.c), the results of map:update, and dates, with and without edition 2.
local machine = require 'spec.support.machine'

local SERVICE = [[
local function keys(loop) local all = {} for key in loop do all[#all + 1] = table.concat(type(key) == 'table' and key or { key }) end
  return table.concat(all, ' ') end
return { name = 'm', version = 1, timers = { tick = function() end },
  flows = { nap = function(flow, ms) flow.sleep(ms) end, wait = function(flow, ms) flow.wait('go', ms) end },
  state = { rows = { row = 'org n:int',
    index = { org = 'org', both = { 'org', 'n' }, made = function(_, row) return { row.org, row.n } end } } },
  queries = { flow = function(ctx) return ctx.flow 'f' end },
  commands = {
    fill = function(ctx)
      for n, key in ipairs { { 'an', 1 }, { 'an', 2 }, { 'ann', 1 }, { 'bo', 1 } } do ctx.db.rows:put(key, { org = key[1], n = n }) end
    end,
    run = function(ctx) local rows, all = ctx.db.rows, %s return %s end } }]]

-- New code has edition 2. Code without it was stored under runtime 9, unless `runtime` names another.
local function start(edition, code, runtime)
  local source = SERVICE:format(runtime and 'nil' or 'ctx.all', code)
  local m = machine.new { m = source, runtime = runtime or not edition and 9 or nil }
  m:cost 'm.fill'
  return m
end

local function run(...) return start(...):call 'm.run' end

local function refusal(...)
  local _, err = run(...)
  return assert(err, 'no error').message
end

describe('edition 2', function()
  for code, wanted in pairs {
    ['rows:len()'] = 4, ['rows:len(all)'] = 4, ['rows:len { all }'] = 4, ["rows:len { 'an', all }"] = 2, ["rows:len { prefix = 'an' }"] = 3,
    ['rows:len { prefix = all }'] = 4, ["rows:len { from = 'ann', to = all }"] = 2, ["rows:len { from = all, to = 'ann' }"] = 2,
    ['rows:len(7)'] = 0, ["rows:last { 'an', all }"] = { 'an', 2 }, ['rows:first()'] = { 'an', 1 }, ['rows:clear(all, { limit = 3 })'] = 3,
    ["rows:clear { 'an', 2, all }"] = 1, ['keys(rows:pairs(all, { limit = 1 }))'] = 'an1', ['keys(rows:range())'] = 'an1 an2 ann1 bo1',
    ["keys(rows:range('ann', all))"] = 'ann1 bo1', ["keys(rows:range(all, 'ann'))"] = 'an1 an2', ["keys(rows:by('org', 'an'))"] = 'an1 an2',
    ["keys(rows:by('both', { 'an', 2 }))"] = 'an2', ["rows:count 'org'"] = 4, ["rows:count('both', { 'an', all })"] = 2,
    ["rows:count('both', { all })"] = 4, ["rows:count('made', { 'an', 2, all })"] = 1, ["rows:one('both', all)"] = { 'an', 1 },
    ['#rows:list()'] = 4, ["#rows:list { by = 'org', keys = all, after = nil }"] = 4, ["rows:sum { keys = { 'an', all }, field = 'n' }"] = 3,
    ['#rows:page { keys = all, limit = 3 }.rows'] = 3, ["rows:update('new', function() end) or rows:len()"] = 4,
    ["rows:update({ 'an', 1 }, function() return nil end) or rows:len()"] = 3, ['os.time { year = 1970, month = 1, day = 1 }'] = 43200,
    ['tostring(all == ctx.all) .. tostring(all)'] = 'trueuserdata',
  } do
    it('gives the result and the cost of edition 1 for ' .. code, function()
      assert.same({ wanted, wanted }, { run(true, code), (run(false, code)) })
      assert.equal(start(false, code):cost 'm.run', start(true, code):cost 'm.run')
    end)
  end

  for pattern, codes in pairs {
    ['the selector is nil or missing; .* ctx.all'] = { 'rows:pairs(nil)', 'rows:len(nil)', 'rows:first(nil)', 'rows:last(nil)', 'rows:clear()',
      'rows:clear(nil, { limit = 1 })', "rows:by('org', ctx.user)", "rows:count('org', nil)" },
    ['the option keys is nil'] = { 'rows:list {}', 'rows:list(nil)', "rows:sum { field = 'n' }", "rows:page { by = 'org', keys = ctx.user }" },
    ['bound is nil'] = { "rows:range 'an'", "rows:range(nil, 'bo')" },
    ['from is nil'] = { "rows:count('org', { to = 'bo' })" },
    ['to is nil'] = { "rows:clear { from = 'bo' }" },
    ['has 1 of the 2 fields of the index both'] = { "rows:count('both', { 'an', ctx.user })" },
    ['must end with ctx.all'] = { "rows:clear { 'an', ctx.user }", "rows:list { keys = { 'an' } }", "rows:one('made', { 'an' })" },
    ['{ prefix = text }'] = { "rows:pairs 'an'", "rows:clear ''", "rows:len 'an'", "rows:first 'an'" },
    ['returned nothing'] = { "rows:update({ 'an', 1 }, function() end)" },
    ['use ctx.at'] = { "ctx.after(ctx.now, 'tick')" },
    ['expires = time'] = { "rows:put(1, { org = '', n = 1 }, { ttl = 100 * 365 * 86400000 })" },
    ['name its zone'] = { 'os.time { year = 2026, month = 7, day = 1, utc_offset = 7200 }' },
  } do
    for _, code in ipairs(codes) do
      it('alone refuses ' .. code, function()
        assert.matches(pattern, refusal(true, code))
        assert.is_nil(select(2, run(false, 'not ' .. code)))
      end)
    end
  end

  it('names a nil element, and false with a reason', function()
    assert.matches('an element of the selector is nil', refusal(true, 'rows:clear { ctx.user, all }'))
    assert.matches('return nil and the reason', refusal(true, "rows:update('a', function() return false, 'no' end)"))
  end)
end)

describe('runtime 5', function()
  it('takes ctx.all only as an open end', function()
    for _, code in ipairs { 'rows:get(all)', "rows:del { 'an', all }", 'rows:len { all, 1 }', "rows:len { 'an', nil, all }", 'all',
      "rows:len { prefix = { 'an', all } }", 'pairs { [all] = 1, [{}] = 2 }' } do
      assert.equal('SCRIPT_ERROR', select(2, run(false, code)).code, code)
    end
    assert.matches("ctx has no field 'all'", refusal(false, 'ctx.all', 4))
  end)

  it('refuses the call if the function of update returns nil and a reason', function()
    local code = "rows:update({ 'an', 1 }, function() return nil, %s end) or rows:len()"
    assert.same({ code = 'FAILED', message = 'poor' }, select(2, run(false, code:format "'poor'")))
    assert.equal('POOR', select(2, run(false, code:format "{ code = 'POOR' }")).code)
    assert.equal(3, run(false, code:format "'poor'", 4))
  end)

  it('refuses a date in seconds', function()
    assert.matches('multiply it by 1000', refusal(false, "ctx.at(os.time() + 60, 'tick')"))
    assert.is_number(run(false, "ctx.at(os.time() + 60, 'tick')", 4))
    assert.is_number(run(true, "ctx.at(0, 'tick') + ctx.at(ctx.now - 1, 'tick') + ctx.after(1e12, 'tick')"))
  end)

  it('fails a flow that waits for a date only in edition 2', function()
    for _, name in ipairs { 'nap', 'wait' } do
      for edition, state in pairs { [false] = 'open', [true] = 'failed' } do
        local m = start(edition, ("ctx.start('%s', 'f', ctx.now)"):format(name))
        m:cost 'm.run'
        m:due()
        assert.equal(state, m:query('m.flow').state)
      end
    end
  end)
end)
