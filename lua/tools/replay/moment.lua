-- tools/replay/moment.lua: reads a moment of the past as people write it: an index, or a time.
local quantity = require 'tidelock.node'.quantity

local FORMS = 'write an index like 4711, or a time like 10:32, "5m ago" or 2026-12-25T10:00:00Z'

-- Days since 1970-01-01; nil: there is no such date.
local function days_of(year, month, day)
  local y, m = month <= 2 and year - 1 or year, (month + 9) % 12
  local days = 365 * y + math.floor(y / 4) - math.floor(y / 100) + math.floor(y / 400) + math.floor((153 * m + 2) / 5) + day - 719469
  local date = year >= 1970 and days >= 0 and os.date('!*t', days * 86400)
  return date and date.month == month and date.day == day and days or nil
end

-- Reads '10:32', '10:32:05' or '10:32:05.250' at the front. -> { hour, min, sec, ms }, the rest
local function read_clock(text)
  local hour, min, rest = text:match('^(%d%d?):(%d%d)(.*)$')
  if not hour then return nil end
  local sec, fraction, behind = rest:match('^:(%d%d)%.(%d+)(.*)$')
  if not sec then sec, behind = rest:match('^:(%d%d)(.*)$') end
  local clock = { hour = tonumber(hour), min = tonumber(min), sec = tonumber(sec or 0), ms = tonumber(((fraction or '') .. '000'):sub(1, 3)) }
  if clock.hour < 24 and clock.min < 60 and clock.sec < 60 then return clock, behind or rest end
end

-- Returns the time in ms of a clock on a date. zone: 'Z', '+01:00', or '' for this machine's
local function time_of(date, clock, zone)
  local days = days_of(date.year, date.month, date.day)
  if not days then return nil end
  if zone == '' then
    local seconds = os.time { year = date.year, month = date.month, day = date.day, hour = clock.hour, min = clock.min, sec = clock.sec }
    return seconds and seconds * 1000 + clock.ms
  end
  local sign, hours, minutes = (zone == 'Z' and '+00:00' or zone):match('^([+-])([01]%d):([0-5]%d)$')
  if not sign then return nil end
  local ahead = (sign == '+' and 1 or -1) * (hours * 60 + minutes)
  return (((days * 24 + clock.hour) * 60 + clock.min - ahead) * 60 + clock.sec) * 1000 + clock.ms
end

-- A clock without a date means the last time that it showed this.
local function last_time(clock, zone, now_ms)
  for days_back = -1, 2 do
    local ms = time_of(os.date('*t', math.floor(now_ms / 1000) - days_back * 86400), clock, zone)
    if not ms or ms <= now_ms then return ms end
  end
end

local function read_time(text, now_ms)
  local ago = quantity('ms', text:match('^(%d.*%a) ago$') or '')
  if ago then return math.max(0, math.floor(now_ms - ago)) end
  local year, month, day, rest = text:match('^(%d%d%d%d)%-(%d%d)%-(%d%d)(.*)$')
  local clock, zone = read_clock(not year and text or rest == '' and '0:00' or rest:match('^[T ](.*)$') or '')
  if not clock then return nil end
  if not year then return last_time(clock, zone, now_ms) end
  return time_of({ year = tonumber(year), month = tonumber(month), day = tonumber(day) }, clock, zone)
end

-- -> { index = n } or { ms = n }; or nil, why. A time without a zone is in this machine's.
return function(text, now_ms)
  if text:find('^%d+$') and tonumber(text) < 2 ^ 53 then return { index = tonumber(text) } end
  local ms = read_time(text, now_ms)
  if ms then return { ms = ms } end
  return nil, ('%s is no moment: %s'):format(text, FORMS)
end
