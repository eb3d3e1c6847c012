-- Cron texts (script/language/cron.h): the times that they give, held against a plain reading, minute by minute.
local core = require 'spec.support.core'
local seeds = require 'spec.support.seeds'
local C = core.load('script/language/cron.h')
local ffi = core.ffi

local MINUTE, DAY = 60000, 86400000
local names = { month = 'jan feb mar apr may jun jul aug sep oct nov dec', week = 'sun mon tue wed thu fri sat' }
local fields = { { 0, 59 }, { 0, 23 }, { 1, 31 }, { 1, 12, 'month' }, { 0, 7, 'week' } }

-- -> struct cron *; nil, why
local function parse(text)
  local cron, why = ffi.new 'struct cron[1]', core.buffer()
  if C.cron_parse(core.slice(text), cron, why) then return cron end
  return nil, core.buffer_text(why)
end

local function after(cron, ms) return tonumber(C.cron_after(cron, ms)) end
local function upto(cron, ms) return tonumber(C.cron_until(cron, ms)) end
local function at(text)
  local y, m, d, h, min = text:match '(%d+)-(%d+)-(%d+) (%d+):(%d+)'
  return tonumber(C.calendar_days(tonumber(y), tonumber(m), tonumber(d))) * DAY + (h * 60 + min) * MINUTE
end
local function text_of(ms) return os.date('!%Y-%m-%d %H:%M', ms / 1000) end

-- Draws a field: its text, and the set of its values.
local function draw_field(random, field)
  local least, most, kind = unpack(field)
  local set, parts = {}, {}
  if random(1, 10) <= 4 then
    for i = least, most do set[i] = true end
    return '*', set
  end
  local function word(value)
    local at_name = 0
    if kind == nil or value == 7 or random(1, 2) == 1 then return tostring(value) end
    for name in names[kind]:gmatch '%a+' do
      if at_name == value - (kind == 'month' and 1 or 0) then return random(1, 2) == 1 and name or name:upper() end
      at_name = at_name + 1
    end
  end
  for i = 1, random(1, 3) do
    local from = random(least, most)
    local to, step = from, 1
    local text = word(from)
    if random(1, 3) == 1 then from, to, text = least, most, '*'
    elseif random(1, 2) == 1 then
      to = random(from, most)
      text = text .. '-' .. (to == 0 and '0' or word(to))
    end
    if (to > from or text == '*') and random(1, 2) == 1 then
      step = random(1, math.min(9, most))
      text = text .. '/' .. step
    end
    parts[i] = text
    for value = from, to, step do set[value] = true end
  end
  if kind == 'week' then set[0] = set[0] or set[7] end
  return table.concat(parts, ','), set
end

local function draw(random)
  local texts, sets = {}, {}
  for i, field in ipairs(fields) do texts[i], sets[i] = draw_field(random, field) end
  return table.concat(texts, random(1, 5) == 1 and ' \t ' or ' '), sets, texts[3]:sub(1, 1) ~= '*' and texts[5]:sub(1, 1) ~= '*'
end

-- All minutes from a moment on, for so many days, at which a text is due: the sets, read as a man page says them.
local function read_plainly(sets, either, from, days)
  local found = {}
  for day = 0, days - 1 do
    local date = os.date('!*t', (from + day * DAY) / 1000)
    local by_month, by_week = sets[3][date.day], sets[5][date.wday - 1]
    local fits
    if either then fits = by_month or by_week else fits = by_month and by_week end
    for minute = 0, 1439 do
      if fits and sets[4][date.month] and sets[2][math.floor(minute / 60)] and sets[1][minute % 60] then
        found[#found + 1] = from + day * DAY + minute * MINUTE
      end
    end
  end
  return found
end

core.load('script/language/calendar.h')

describe('a cron text', function()
  it('is due at the minutes that a plain reading finds, and at no others', function()
    local random, due = core.random(18), 0
    for _ = 1, seeds.some(300) do
      local text, sets, either = draw(random)
      local cron, why = parse(text)
      -- Around the ends of months, where calendars go wrong; some in 2000, 2100 and other years that are or are not leap years.
      local year, days = ({ 2000, 2023, 2024, 2026, 2100 })[random(1, 5)], random(2, 12)
      local from = at(('%d-%02d-%02d 00:00'):format(year, random(1, 12), random(20, 28)))
      local found = read_plainly(sets, either, from, days)
      if cron then
        local now = from - 1
        for _, ms in ipairs(found) do
          local next_ms = after(cron, now)
          local back, before = upto(cron, ms + MINUTE - 1), now >= from and upto(cron, ms - 1) or now
          if next_ms ~= ms or back ~= ms or before ~= now then -- no assert: it takes longer than the rest
            error(('%s: %s comes after %s, not %s; back: %s, %s'):format(text, text_of(ms), text_of(now), text_of(next_ms), text_of(back),
              text_of(before)))
          end
          now, due = ms, due + 1
        end
        assert.is_true(after(cron, now) >= from + days * DAY, text)
      else assert.equal('it is never due: its months have no such day', why, text) end
    end
    assert.is_true(due > 1000)
  end)

  it('finds the rarest days, and says what the next is at once', function()
    for text, list in pairs {
      ['0 0 29 2 *'] = { '2024-02-29 00:00', '2028-02-29 00:00' }, ['59 23 31 12 *'] = { '2024-12-31 23:59', '2025-12-31 23:59' },
      ['0 0 29 2 */7'] = { '2032-02-29 00:00', '2060-02-29 00:00', '2088-02-29 00:00', '2128-02-29 00:00' },
      ['0 12 13 * fri'] = { '2024-01-05 12:00', '2024-01-12 12:00', '2024-01-13 12:00' }, -- either
      ['0 12 1-7 * */7'] = { '2024-01-07 12:00', '2024-02-04 12:00' }, -- both: the first Sunday
      ['30 6 * * fri-sun'] = { '2024-01-05 06:30', '2024-01-06 06:30', '2024-01-07 06:30', '2024-01-12 06:30' } } do
      local cron, now = assert(parse(text)), at '2024-01-01 00:00'
      for _, want in ipairs(list) do
        now = after(cron, now)
        assert.equal(want, text_of(now), text)
      end
    end
    local cron = parse '0 0 29 2 *'
    assert.equal('2104-02-29 00:00', text_of(after(cron, at '2096-02-29 00:00')))
    assert.equal('2096-02-29 00:00', text_of(upto(cron, at '2104-02-28 23:59')))
  end)

  it('of any bytes is refused, or is one that a snapshot may hold', function()
    local random, taken = core.random(5), 0
    local pieces = { '*', '*', '/', '-', ',', '0', '1', '7', '12', '31', '59', 'mon', 'FEB', 'x', '\0', '\255' }
    for _ = 1, seeds.some(20000) do
      local text = {}
      for i = 1, random(8, 11) do text[i] = i % 2 == 0 and random(1, 9) > 1 and ' ' or pieces[random(1, #pieces)] end
      local cron = parse(table.concat(text))
      if cron then
        taken = taken + 1
        assert.is_true(C.cron_is_sound(cron))
        assert.is_true(after(cron, 1.7e12) > 1.7e12)
      end
    end
    assert.is_true(taken > 4, taken)
  end)

  it('that is wrong is refused with the field, and what it takes', function()
    for text, why in pairs {
      ['60 * * * *'] = "the minute is '60', and must be of 0 to 59", ['* 24 * * *'] = "the hour is '24', and must be of 0 to 23",
      ['* * 0 * *'] = "the day of the month is '0', and must be of 1 to 31",
      ['* * * mai *'] = "the month is 'mai', and must be of 1 to 12 or jan to dec",
      ['* * * * 8'] = "the day of the week is '8', and must be of 0 to 7", ['*/0 * * * *'] = "the minute is '*/0'",
      ['5-1 * * * *'] = "the minute is '5-1'", ['5/2 * * * *'] = "the minute is '5/2'", ['1,,2 * * * *'] = "the minute is '1,,2'",
      ['1, * * * *'] = "the minute is '1,'", ['* * * * monday'] = "the day of the week is 'monday'", ['** * * * *'] = "the minute is '**'",
      ['\27[31m * * * *'] = "the minute is '?[31m'", ['-1 * * * *'] = "the minute is '-1'", ['001 * * * *'] = "the minute is '001'",
      ['* * * *'] = 'has five fields, and this has 4: minute, hour,', ['0 * * * * *'] = 'and this has 6', ['  '] = 'and this has 0',
      ['0 0 30 2 *'] = 'it is never due', ['0 0 31 2,4,6,9,11 *'] = 'it is never due', ['0 0 30 2 */2'] = 'it is never due' } do
      local cron, said = parse(text)
      assert.is_nil(cron, text)
      assert.truthy(said:find(why, 1, true), said)
    end
    assert.truthy(parse '0 0 30 2 mon') -- each Monday of February
  end)
end)
