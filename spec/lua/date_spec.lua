-- os.date and os.time of services (script/language/lib_os.c), held against those of the C library, in UTC.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
core.ffi.cdef 'int setenv(const char *, const char *, int); void tzset(void);'

local service = [==[
local NEW_YEAR = os.time { year = 2026, month = 1, day = 1, hour = 0 }
local m = { name = 'm', version = 1, state = { rows = 'map' }, commands = {}, queries = {} }
function m.queries.date(_, format, seconds) return os.date(format, seconds) end
function m.queries.dates(_, format, list)
  for i, seconds in ipairs(list) do list[i] = os.date(format, seconds) end
  return list
end
function m.queries.time(_, list)
  for i, date in ipairs(list) do list[i] = os.time(date) end
  return list
end
function m.queries.new_year() return NEW_YEAR end
function m.queries.new_year_by(_, time) return os.time(time) end
function m.queries.spend(_, format) while true do os.date(format) end end
return m
]==]

local m = machine.new { t = service }

local function why(...) return select(2, m:query(...)).message end

local FIRST, LAST = -62167219200, 253402300799 -- of the years 0 and 9999

describe('os.date', function()
  -- The C library writes years below 1000 in fewer digits.
  it("says what C's own says of the years 1000 to 9999", function()
    local random, seconds = core.random(3), {}
    for i = 1, 400 do seconds[i] = random(-30610224000 + 1, LAST) end
    for year = 1990, 2030 do -- the ends of years, where weeks of two years meet
      for day = -4, 4 do seconds[#seconds + 1] = 86400 * math.floor((year - 1970) * 365.2425 + day) + random(0, 86399) end
    end
    for conversion in ('aAbBcCdDeFgGhHIjmMnprRStTuUVwWxXyYzZ%'):gmatch '.' do
      local format = '!<%' .. conversion .. '>'
      local got = m:query('t.dates', format, seconds)
      for i, at in ipairs(seconds) do assert.equal(os.date(format, at), got[i], format .. ' of ' .. at) end
    end
    for i = 1, 50 do assert.same(os.date('!*t', seconds[i]), (m:query('t.date', '!*t', seconds[i]))) end
  end)

  it('writes years in four digits, so that dates sort as texts do', function()
    assert.equal('0000-01-01 00:00:00 -001-W52-6', m:query('t.date', '!%F %T %G-W%V-%u', FIRST))
    assert.equal('9999-12-31 23:59:59 253402300799', m:query('t.date', '!%F %T %s', LAST + 0.9))
    assert.equal('0999-12-31', m:query('t.date', '!%Y-%m-%d', -30610224000 - 1))
  end)

  it('takes the time of the entry where none is given', function()
    assert.equal('2023-11-14T22:13:20Z', m:query('t.date', '!%Y-%m-%dT%H:%M:%SZ'))
  end)

  it('takes UTC for the local time, which runtime 2 refuses', function()
    local new, old = machine.new { t = service }, machine.new { t = service, runtime = 2 }
    assert.equal('1970-01-02 00', new:query('t.date', '%Y-%m-%d %H', 86400))
    assert.same(new:query('t.date', '!*t', 86400), new:query('t.date', '*t', 86400))
    assert.equal(new:query('t.date', '!%c'), new:query('t.date'))
    assert.truthy(select(2, old:query('t.date', '%Y')).message:find('a service has no time zone: begin the format with !', 1, true))
  end)

  it('says what is wrong, and what to write', function()
    for _, format in ipairs { '!%Q', '!%', '!%Ey', '!%\0' } do
      assert.truthy(why('t.date', format):find('a % stands before one of', 1, true))
    end
    for _, seconds in ipairs { 1700000000000, FIRST - 1, LAST + 1, -1e300 } do
      assert.truthy(why('t.date', '!%Y', seconds):find('write ctx.now / 1000', 1, true))
    end
    assert.truthy(why('t.date', '!%Y', 'noon'):find('number expected, got string', 1, true))
  end)

  it('charges for its work', function()
    local small = machine.new { t = service }
    small:limit('budget', 500000)
    for _, format in ipairs { '!', '!*t', '!%c', '!' .. ('%c'):rep(1000) } do
      assert.equal('BUDGET', select(2, small:query('t.spend', format)).code)
    end
  end)

  it('knows neither the locale nor the time zone of the machine', function()
    local status, out = core.child(([[
      local ffi = require 'ffi'
      ffi.cdef 'int setenv(const char *, const char *, int); void tzset(void); char *setlocale(int, const char *);'
      ffi.C.setenv('TZ', 'EST5EDT', 1)
      ffi.C.tzset()
      for _, name in ipairs { 'C.UTF-8', 'de_DE.UTF-8' } do ffi.C.setlocale(6, name) end
      local m = require 'spec.support.machine'.new { t = %q }
      io.write(m:query('t.date', '!%%c %%p %%Z'), ' ', m:query('t.new_year'))]]):format(service))
    assert.same({ 0, 'Tue Nov 14 22:13:20 2023 PM GMT 1767225600' }, { status, out })
  end)
end)

describe('os.time', function()
  it('reads back what os.date gave', function()
    local random, dates, seconds = core.random(4), {}, {}
    for i = 1, 300 do
      seconds[i] = i == 1 and FIRST or i == 2 and LAST or random(FIRST, LAST)
      dates[i] = m:query('t.date', '!*t', seconds[i])
    end
    assert.same(seconds, (m:query('t.time', dates)))
  end)

  it('takes months, days and seconds that are out of range, as C does', function()
    local zone = os.getenv 'TZ'
    core.ffi.C.setenv('TZ', 'UTC', 1)
    core.ffi.C.tzset()
    local random, dates, want = core.random(5), {}, {}
    for i = 1, 300 do
      dates[i] = { year = random(1900, 2100), month = random(-40, 40), day = random(-800, 800), hour = random(-100, 100),
        min = random(-5000, 5000), sec = random(-100000, 100000) }
      want[i] = os.time(dates[i])
    end
    local got = m:query('t.time', dates)
    core.ffi.C.setenv('TZ', zone or '', 1)
    assert.same(want, got)
  end)

  it('means noon where no hour is given, and takes fields that are text', function()
    assert.same({ 1767614400, 1767571200, 1767614400 }, (m:query('t.time', { { year = 2026, month = 1, day = 5 },
      { year = 2026, month = 1, day = 5, hour = 0 }, { year = '2026', month = '01', day = '05' } })))
    assert.equal(1700000000, m:query 't.new_year_by')
  end)

  it('says what is wrong', function()
    for text, date in pairs { ["no field 'year'; it wants year, month and day"] = { month = 1, day = 1 },
      ["the field 'day' must be a whole number up to 10^12, got 1.5"] = { year = 2026, month = 1, day = 1.5 },
      ["the field 'month' must be a whole number, got string"] = { year = 2026, month = 'May', day = 1 },
      ["the field 'sec' must be a whole number up to 10^12, got 1e+15"] = { year = 2026, month = 1, day = 1, sec = 1e15 },
      ['not in the years 0 to 9999'] = { year = 9999, month = 13, day = 1 } } do
      assert.truthy(why('t.time', { date }):find(text, 1, true), text)
    end
    for _, year in ipairs { -1, 10000, 1e12, -1e12 } do
      assert.truthy(why('t.time', { { year = year, month = 1, day = 1 } }):find('not in the years 0 to 9999', 1, true))
    end
    assert.truthy(why('t.new_year_by', 5):find('takes a table with year, month and day, or nothing; got number', 1, true))
  end)
end)

describe('by the rules of 0.1.0', function()
  it('there is os.time() alone', function()
    local function refused(body)
      local old = machine.new { runtime = 1 }
      local text = "return { name = 'm', version = 1, commands = { c = function(_, t) " .. body .. ' end } }'
      old:entry(3, machine.pack { 1, 'machine', 'm', 'module', { { 'module', text } } })
      return select(2, old:call('m.c', {})).message
    end
    assert.truthy(refused "return os.date('!%c')":find('runs on; os.time() and ctx.now give the time', 1, true))
    assert.truthy(refused 'return os':find('os is not there but for os.time(); use ctx.now', 1, true))
    assert.truthy(refused 'return os.time(t)':find('os.time: takes no arguments; it is the whole seconds of ctx.now', 1, true))
  end)
end)
