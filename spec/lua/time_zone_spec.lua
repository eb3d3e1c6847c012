-- Dates and schedules in the time zones that a service declares.
-- Needs: python
local core, machine, seeds = require 'spec.support.core', require 'spec.support.machine', require 'spec.support.seeds'
local sh, snapshot = require 'spec.support.sh', require 'spec.support.snapshot'
local ZONEINFO = require 'spec.support.zoneinfo'
local ffi, C = core.ffi, core.load('script/extension/bundle_build.h')

local BERLIN, HOUR = 'Europe/Berlin', 3600000

local function read(path)
  local file = io.open(path, 'rb')
  if not file then return nil end
  local bytes = file:read '*a'
  file:close()
  return bytes
end

-- Builds a bundle as a deploy does. tzdata: returns the content of a file of the database, in place of the system's.
local function build(text, tzdata)
  local reader = ffi.cast('bundle_read', function(_, path, content)
    path = ffi.string(path)
    local bytes = path == 'm.lua' and text or not tzdata and read(path) or tzdata and tzdata(path:match 'zoneinfo/(.*)')
    if not bytes then return C.STATUS_NOT_FOUND end
    C.buffer_append(content, bytes, #bytes)
    return C.STATUS_OK
  end)
  local bundle, why = core.buffer(), core.buffer()
  local status = C.bundle_build(C.BUNDLE_MACHINE, '', 'm.lua', reader, nil, bundle, why)
  reader:free()
  if status == C.STATUS_OK then return core.buffer_text(bundle) end
  return nil, core.buffer_text(why)
end
jit.off(build)

local function service(zones, more)
  return ([[
local m = { name = 'm', version = 1, time_zones = { '%s' }, state = { rows = 'map' }, commands = {}, queries = {}, timers = {} }
function m.queries.date(_, ...) return os.date(...) end
function m.queries.time(_, ...) return os.time(...) end
function m.queries.convert(_, zone, time)
  local date = os.date('*t', time, zone)
  local same, offset = os.time(date, zone), date.utc_offset
  date.utc_offset = nil
  local first = os.time(date, zone)
  date.min = date.min + 30
  return ('%%s|%%d|%%s|%%d|%%d'):format(zone, same, os.date('%%F %%T %%a %%Z %%z', time, zone), first, os.time(date, zone)), offset
end
local function tick(ctx, due) ctx.emit('tick', 'at', os.date('%%d %%H:%%M %%Z', due / 1000, m.time_zones[1])) end
%s
return m]]):format(table.concat(zones, "', '"), more or '')
end

local function deploy(m, bundle)
  local code = m:query 'tidelock.code'
  local ok, err = m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = code[1] and code[1].hash or '', any_version = true }
    .. bundle)
  return not ok and err.message or nil
end

local function start(text, now, tzdata)
  local m = machine.new {}
  m.now = now or m.now
  assert.is_nil(deploy(m, assert(build(text, tzdata))))
  return m
end

local function utc(year, month, day, hour)
  return tonumber(core.load('script/language/calendar.h').calendar_days(year, month, day)) * 24 * HOUR + hour * HOUR
end

-- Returns the local times for which the timer ran.
local function advance(m, ms)
  local ends, ticks = m.now + ms, {}
  while tonumber(m:status().next_due_ms) <= ends do
    m.now = math.max(m.now, tonumber(m:status().next_due_ms))
    assert.is_true((m:due()))
    for _, event in ipairs(m.events) do ticks[#ticks + 1] = event[5] end
  end
  m.now = ends
  return table.concat(ticks, ', ')
end

local function scheduled(every, zone, missed)
  return service({ zone or BERLIN }, ("m.timers.tick = { every = '%s', time_zone = m.time_zones[1], missed = '%s', run = tick }"):format(every,
    missed or 'once'))
end

local function contains(wanted, text) assert.truthy(tostring(text):find(wanted, 1, true), tostring(text)) end

describe('local times', function()
  local ZONES = { BERLIN, 'Europe/Dublin', 'Europe/Moscow', 'America/New_York', 'America/St_Johns', 'America/Sao_Paulo', 'America/Santiago',
    'America/Nuuk', 'America/Havana', 'Africa/Casablanca', 'Africa/Cairo', 'Asia/Kolkata', 'Asia/Kathmandu', 'Asia/Tehran', 'Asia/Gaza',
    'Australia/Lord_Howe', 'Pacific/Chatham', 'Pacific/Apia', 'Antarctica/Troll', 'Etc/GMT+12' }

  local function compare(m, zones, before)
    local count, lines = 10 + seeds.some(50), 0
    local status, text = sh(('%s python3 spec/support/local_times.py 1 %d %s'):format(before or '', count, table.concat(zones, ' ')))
    assert.equal(0, status, text)
    for line, zone, time in text:gmatch '(([^|\n]+)|([^|]+)[^\n]*)' do
      assert.equal(line, (m:query('m.convert', zone, tonumber(time))))
      lines = lines + 1
    end
    assert.equal(4 * count * #zones, lines)
  end

  it("agree with Python's zoneinfo in 20 zones up to 2100 #python", function() compare(start(service(ZONES)), ZONES) end)

  it('agree for slim files, whose footer takes over early #python', function()
    local dir = select(2, sh 'mktemp -d'):match '%S+'
    finally(function() sh('rm -rf ' .. dir) end)
    if sh(('PATH=$PATH:/usr/sbin zic -b slim -d %s %stzdata.zi 2> /dev/null'):format(dir, ZONEINFO)) ~= 0 then
      return pending 'zic is not installed'
    end
    local zones = { BERLIN, 'Europe/Dublin', 'America/New_York', 'America/Santiago', 'Australia/Lord_Howe' }
    compare(start(service(zones), nil, function(name) return read(dir .. '/' .. name) end), zones)
  end)

  it('follow footers with days of the year, and permanent daylight saving time', function()
    local block = 'TZif3' .. ('\0'):rep(34) .. '\1\0\0\0\4' .. ('\0'):rep(6) .. 'UTC\0'
    local function at(footer, ...)
      local m = start(service { 'Z' }, nil, function() return block .. block .. '\n' .. footer .. '\n' end)
      return m:query('m.date', '%Z', utc(...) / 1000, 'Z')
    end
    assert.same({ 'STD', 'DST' }, { at('STD0DST,J60,J300', 2028, 2, 29, 12), (at('STD0DST,J60,J300', 2028, 3, 1, 2)) })
    assert.same({ 'STD', 'DST' }, { at('STD0DST,59,300', 2028, 2, 29, 1), (at('STD0DST,59,300', 2028, 2, 29, 2)) })
    for hour = 3, 6 do assert.equal('EDT', at('EST5EDT,0/0,J365/25', 2029, 1, 1, hour)) end
    assert.equal('UTC', at('', 2029, 1, 1, 0))
  end)

  it('take a skipped time as after the change, and a repeated one as the first', function()
    local m = start(service { BERLIN })
    local function convert(date) return m:query('m.date', '%R %Z', m:query('m.time', date, BERLIN), BERLIN) end
    assert.equal('03:30 CEST', convert { year = 2026, month = 3, day = 29, hour = 2, min = 30 })
    assert.equal('02:30 CEST', convert { year = 2026, month = 10, day = 25, hour = 2, min = 30 })
    assert.equal('02:30 CET', convert { year = 2026, month = 10, day = 25, hour = 2, min = 30, utc_offset = 3600 })
    assert.equal('09:00 CET', convert { year = 2026, month = 10, day = 26, hour = 9, utc_offset = 7200 })
    assert.is_true(m:query('m.date', '*t', utc(2026, 7, 1, 0) / 1000, BERLIN).isdst)
  end)

  it('are available in flows, and refused with a reason where their rules are not', function()
    local m = start(service({ BERLIN }, [[
      m.state.days = { index = { day = function(_, time) return os.date('%F', time, 'Europe/Berlin') end } }
      m.flows = { f = function(flow) return os.date('%H', 0, 'Europe/Berlin') end }
      function m.commands.start(ctx) ctx.start('f', 'id') end
      function m.queries.result(ctx) return ctx.flow('id').result end
      function m.commands.put(ctx) ctx.db.days:put('k', 0) end]]))
    m:call 'm.start'
    advance(m, 1)
    assert.equal('01', m:query 'm.result')
    contains('store the local date in the row', select(2, m:call 'm.put').message)
    contains("'Asia/Tokyo' is not declared; add it", select(2, m:query('m.date', '%H', 0, 'Asia/Tokyo')).message)
    contains('remove the ! or the time zone', select(2, m:query('m.date', '!%H', 0, BERLIN)).message)
    contains('move this call into a function', select(2, build(service({ BERLIN }, "os.date('%H', 0, 'Europe/Berlin')"))))
  end)
end)

describe('a schedule in a time zone', function()
  local SPRING, AUTUMN = utc(2026, 3, 28, 0), utc(2026, 10, 24, 0)

  it('runs a daily time once on the days when the clocks change', function()
    assert.equal('28 02:30 CET, 29 03:00 CEST, 30 02:30 CEST', advance(start(scheduled '30 2 * * *', SPRING), 72 * HOUR))
    assert.equal('24 02:30 CEST, 25 02:30 CEST, 26 02:30 CET', advance(start(scheduled '30 2 * * *', AUTUMN), 72 * HOUR))
    assert.equal('26 02:30 CET', advance(start(scheduled '30 2 * * *', AUTUMN + 25.1 * HOUR), 30 * HOUR))
  end)

  it('runs in a zone that has never changed', function()
    assert.equal('28 09:00 -12, 29 09:00 -12', advance(start(scheduled('0 9 * * *', 'Etc/GMT+12'), SPRING), 48 * HOUR))
  end)

  it('runs an hourly time once in each real hour', function()
    assert.equal('29 01:30 CET, 29 03:30 CEST', advance(start(scheduled '30 * * * *', SPRING + 24 * HOUR), 2 * HOUR))
    assert.equal('25 02:30 CEST, 25 02:30 CET, 25 03:30 CET', advance(start(scheduled '30 * * * *', AUTUMN + 24 * HOUR), 3 * HOUR))
  end)

  it('makes up for missed runs with the same times', function()
    for _, case in ipairs { { 'once', SPRING + 30 * HOUR, '29 03:00 CEST' }, { 'once', AUTUMN + 25.9 * HOUR, '25 02:30 CEST' },
      { 'all', SPRING + 30 * HOUR, '28 02:30 CET, 29 03:00 CEST' } } do
      local m = start(scheduled('30 2 * * *', BERLIN, case[1]), SPRING)
      m.now = case[2]
      assert.equal(case[3], advance(m, 0))
    end
  end)

  -- Deploys the rules of another zone under the name of Berlin.
  local function change_rules(m, text, zone)
    assert.is_nil(deploy(m, assert(build(text, function() return read(ZONEINFO .. zone) end))))
  end

  for _, missed in ipairs { 'once', 'skip', 'all' } do
    local daily = scheduled('0 9 * * *', BERLIN, missed)

    it('does not repeat a run when a deploy moves the clock back, with missed = ' .. missed, function()
      local m = start(daily, SPRING)
      assert.equal('28 09:00 CET', advance(m, 8.5 * HOUR))
      change_rules(m, daily, 'Etc/UTC')
      assert.equal('29 09:00 UTC', advance(m, 25 * HOUR))
    end)

    it('treats a run that a deploy moves into the past as missed, with missed = ' .. missed, function()
      local m = start(daily, SPRING + 7.5 * HOUR)
      change_rules(m, daily, 'Etc/GMT-2')
      assert.equal((missed == 'skip' and '' or '28 09:00 +02, ') .. '29 09:00 +02', advance(m, 25 * HOUR))
    end)
  end

  it('keeps the runs that are due when a deploy changes the rules, and makes each once', function()
    for every, runs in pairs { ['0 9 * * *'] = '28 09:00 UTC', ['0 * * * *'] = '28 08:00 UTC, 28 09:00 UTC' } do
      local text = scheduled(every, BERLIN, 'all')
      local m = start(text, SPRING + 7.5 * HOUR)
      m.now = SPRING + 8.5 * HOUR
      change_rules(m, text, 'Etc/UTC')
      assert.equal(runs, advance(m, HOUR))
    end
  end)

  it('continues from a snapshot', function()
    local m = start(scheduled '0 9 * * *', SPRING)
    snapshot.with_disk(function(disk)
      assert.equal('OK', (snapshot.take(m, disk, 'a')))
      local restored = assert(snapshot.build(disk, 'a'))
      restored.now = m.now
      assert.equal('28 09:00 CET, 29 09:00 CEST', advance(restored, 48 * HOUR))
    end)
  end)

  it('agrees with a model that watches the clock minute by minute', function()
    core.load 'script/language/cron.h'
    local zone, cron = ffi.new 'struct time_zone', ffi.new 'struct cron'
    -- Changes by an hour, by 30 minutes, by two hours, at midnight, and by a whole day.
    for name, year in pairs { [BERLIN] = 2040, ['Australia/Lord_Howe'] = 2026, ['Antarctica/Troll'] = 2026, ['America/Havana'] = 2026,
      ['Pacific/Apia'] = 2011 } do
      local file, change = read(ZONEINFO .. name), utc(year, 6, 1, 0) / 1000
      assert.is_true(C.time_zone_parse(core.slice(file), zone))
      for _ = 1, 2 do
        change = tonumber(C.time_zone_period(zone, change)['until'])
        for _, every in ipairs { '15 0-3 * * *', '0 2,3 * * *', '*/20 * * * *', '59 23,1 * * *' } do
          assert.is_true(C.cron_parse(core.slice(every), cron, nil))
          local highest, last
          for time = change - 86400, change + 4 * 3600, 60 do
            local clock = time + C.time_zone_period(zone, time).offset
            local since = (every:find '^%*' or not highest) and clock - 60 or highest
            local due = tonumber(C.cron_after(cron, since * 1000)) <= clock * 1000
            highest, last = math.max(highest or 0, clock), due and time or last
            assert(due == (tonumber(C.cron_local_after(cron, zone, time * 1000 - 1)) == time * 1000), name .. ' ' .. every)
            assert(not last or tonumber(C.cron_local_until(cron, zone, time * 1000)) == last * 1000, name .. ' ' .. every)
          end
        end
      end
      assert.truthy(file) -- `zone` borrows it
    end
  end)
end)

describe('tidelock.cron', function()
  local NEXT = [[
local cron = require 'tidelock.cron'
function m.queries.next(_, ...) return { cron.next(...) } end
function m.commands.repeated(_, count, ...) for _ = 1, count do cron.next(...) end end
]]

  it('gives the times of a declared schedule, also where the clocks change', function()
    local function pick(list) return list[math.random(#list)] end
    -- A zone, and a day on which its clocks change. The last has none, which means UTC.
    local CHANGES = { { BERLIN, 2026, 3, 29 }, { BERLIN, 2026, 10, 25 }, { 'Australia/Lord_Howe', 2026, 4, 5 },
      { 'Australia/Lord_Howe', 2026, 10, 4 }, { 'America/Havana', 2026, 3, 8 }, { 'America/Havana', 2026, 11, 1 }, { nil, 2028, 2, 29 } }
    for seed = 1, seeds.most(70) do
      math.randomseed(seed)
      local zone, year, month, day = unpack(CHANGES[seed % #CHANGES + 1], 1, 4)
      local every = table.concat({ pick { '0', '15,45', math.random(0, 59) }, pick { '*', '0-3', '2', '*/2', '0,23' },
        pick { '*', '*', '*', day }, '*', pick { '*', '*', 'sun', 'sat-sun' } }, ' ')
      local timer = ('m.timers.t = { every = %q, time_zone = %s, run = tick }'):format(every, zone and 'm.time_zones[1]' or 'nil')
      local m = start(service({ zone or BERLIN }, NEXT .. timer), utc(year, month, day, -15) + math.random(0, 12 * HOUR))
      for _ = 1, 30 do
        local due = tonumber(m:status().next_due_ms)
        for _, time in ipairs { m.now, math.random(m.now, due - 1), due - 0.5 } do
          assert.same({ due }, m:query('m.next', every, time, zone), ('seed %d: %s after %d'):format(seed, every, time))
        end
        m.now = due
        assert.is_true((m:due()))
      end
    end
  end)

  it("returns a reason for a user's mistake, and raises for a programmer's", function()
    local m = start(service({ BERLIN }, NEXT .. [[
function m.queries.why(_, ...) local due, why = cron.next(...) return due == nil and why end]]))
    local longest = '0 3 * * *' .. (' '):rep(491)
    assert.same({ 3 * HOUR }, m:query('m.next', longest, 0))
    assert.same({ 3 * HOUR }, m:query('m.next', '0 3 * * *', 0, 'UTC'))
    contains('at most 500 bytes', m:query('m.why', longest .. ' ', 0))
    contains('five fields', m:query('m.why', '5m', 0))
    contains("the hour is '2?'", m:query('m.why', '0 2\255 * * *', 0))
    contains('never due', m:query('m.why', '0 0 30 2 *', 0, BERLIN))
    for _, zone in ipairs { 'Asia/Tokyo', '', BERLIN .. '\0' } do contains('zone is not among', m:query('m.why', '0 3 * * *', 0, zone)) end
    for _, time in ipairs { -1, 1e15, '5', false } do contains('must be in ms', select(2, m:query('m.why', '0 3 * * *', time)).message) end
    contains('must be a name', select(2, m:query('m.why', '0 3 * * *', 0, 1)).message)
    contains('while the module loads', select(2, build(service({ BERLIN }, NEXT .. "cron.next('0 3 * * *', 0, m.time_zones[1])"))))
  end)

  -- One search takes up to 15 microseconds, which 200 units allow (BUDGET_UNIT_NS).
  it('charges for each search and each byte, and the slowest expression takes a small part of the budget', function()
    local m = start(service({ BERLIN }, NEXT))
    local RAREST, after = '0 0 29 2 */7', utc(2088, 3, 1, 0) -- February 29 on a Sunday
    local function cost(every, zone) return (m:cost('m.repeated', 1, every, after, zone)) end
    assert.same({ utc(2128, 2, 29, -1) }, m:query('m.next', RAREST, after, BERLIN))
    assert.equal(81 * 200, cost(RAREST, BERLIN) - cost(RAREST))
    assert.is_true(cost '0 0 30 2 *' >= 200)
    assert.is_true(cost(('*,'):rep(245) .. '* * * * *') >= 200 + 499)
  end)

  it('is missing under runtime 9', function()
    local m = machine.new { runtime = 9, m = service({}, "m.time_zones = nil function m.queries.load() require 'tidelock.cron' end") }
    contains('tidelock has no such module', select(2, m:query 'm.load').message)
    contains('tidelock has no such module', deploy(m, assert(build(service({ BERLIN }, NEXT)))))
  end)
end)

describe('a deploy', function()
  local function refusal(...) return select(2, build(...)) end

  it('refuses an unknown zone', function()
    for _, name in ipairs { 'Europe/Berlni', 'localtime', 'Europe', 'right/UTC' } do
      contains('tzdata has no zone', refusal(service { name }))
    end
    contains('time_zones must be a list', refusal(service { 'Europe/../UTC' }))
    contains('time_zones must be a list', refusal(service({ BERLIN }, "m.time_zones = 'UTC'")))
  end)

  it('says what to install if tzdata is missing or corrupt', function()
    contains('install the package tzdata', refusal(service { BERLIN }, function() end))
    contains('reinstall the package tzdata', refusal(service { BERLIN }, function() return 'TZif2' end))
  end)

  it('refuses a timer whose zone is not declared, or that has an interval', function()
    contains("'UTC' is not declared", refusal(service({ BERLIN }, "m.timers.t = { every = '0 9 * * *', time_zone = 'UTC', run = tick }")))
    contains('needs a cron expression', refusal(scheduled '1d'))
  end)

  it('refuses a bundle without valid rules', function()
    local bundle = assert(build(service { BERLIN }))
    contains('no valid rules', deploy(machine.new {}, (bundle:gsub('VFppZ', 'AAAAA', 1))))
    contains('no valid rules', machine.refusal(service { BERLIN }, 4))
  end)

  it('is refused before runtime 4, where dates still ignore a zone', function()
    contains("there is no field 'time_zones'; there are name", deploy(machine.new { runtime = 3 }, assert(build(service { BERLIN }))))
    local m = machine.new { runtime = 3, m = service({}, 'm.time_zones = nil') }
    assert.equal('00 GMT', m:query('m.date', '%H %Z', 0, BERLIN))
  end)
end)
