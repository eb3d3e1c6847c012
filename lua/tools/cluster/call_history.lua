-- tools/cluster/call_history.lua: records the calls of a cluster's clients and their results, and checks whether they are linearizable.
--
-- A mapping translates calls. For each name it has a function of the call's arguments. It returns an operation of tidelock.history, its key and
-- its values; or nil to ignore the call:
--   { ['kv.set'] = function(key, value) return 'put', key, value end, ... }
local history, wire = require 'tidelock.history', require 'tidelock.wire'
local sorted = require 'internal.names'.sorted

local calls = {}
calls.__index = calls

local CALLS_MAX = 1000000

-- For examples/kv.lua, mounted as kv.
local kv = {
  ['kv.set'] = function(key, value, nx)
    local only_new = nx == true or type(nx) == 'table' and nx.nx == true
    if only_new then return 'cas', key, nil, value end
    return 'put', key, value
  end,
  ['kv.get'] = function(key) return 'get', key end,
  ['kv.cas'] = function(key, old, new)
    if type(old) == 'table' then return nil end -- this never matches, so the call changes nothing
    return 'cas', key, old, new
  end,
  ['kv.del'] = function(key) return 'del', key end,
}

-- now(): the time in ms
function calls.new(now) return setmetatable({ now = now, list = {} }, calls) end

-- Copies a table, because the script may change it after the call. A table that cannot be sent is kept as it is.
local function copy(value)
  local packed = type(value) == 'table' and wire.pack(value)
  if not packed then return value end
  local ok, result = wire.unpack(packed)
  return ok and result or value
end

-- Describes a call that begins now. -> the argument for `ended`
function calls:describe(client, name, ...)
  local one = { client = client, name = name, args = { n = select('#', ...), ... }, began = self.now() }
  for i = 1, one.args.n do one.args[i] = copy(one.args[i]) end
  return one
end

-- Like `describe`, and includes the call in the check.
function calls:began(...)
  local one = self:describe(...)
  if #self.list < CALLS_MAX then self.list[#self.list + 1] = one else self.full = true end
  return one
end

function calls:ended(one, value, err)
  one.ended, one.value, one.err = self.now(), copy(value), err
end

-- Writes a value as one word: names and numbers as they are, the rest as JSON without blanks.
local function word(value)
  if type(value) == 'string' and value:find('^[%a_][%w_.-]*$') then return value end
  if type(value) == 'number' then return ('%.17g'):format(value) end
  local json = wire.pack_json(assert(wire.pack(value)))
  return (json:gsub('[%s%%]', function(c) return ('%%%02x'):format(c:byte()) end))
end

-- Errors from before the service looked at the data. They say nothing about it, and the arguments may be invalid.
local SENSELESS = { BAD_ARGS = true, BAD_REQUEST = true, TOO_LARGE = true, UNKNOWN_COMMAND = true }

local function is_senseless(one) return one.err and one.err.definite and SENSELESS[one.err.code] end

-- Writes the end of a call, depending on the client's result.
local function write_end(h, op, kind, one)
  local value = one.value
  if one.err then value = nil
  elseif kind == 'cas' then value = value ~= false and value ~= 0
  elseif kind == 'del' and value == nil then value = history.unchecked
  elseif kind == 'get' and value ~= nil then value = word(value) end
  return h:ended(op, value, one.err)
end

-- Returns the calls that the mapping knows as a lin1 text, their number, and the set of the other commands that may have run.
function calls:text(mapping)
  mapping = mapping or kv
  if self.full then error(('check_history: more than %d calls were made'):format(CALLS_MAX), 0) end
  local events, at, unmapped = {}, 0, {}
  for i, one in ipairs(self.list) do
    if not (mapping[one.name] or one.is_query or one.err and one.err.definite) then unmapped[one.name] = true end
    if mapping[one.name] and not is_senseless(one) then
      events[#events + 1] = { at = one.began, order = i, one = one }
      if one.ended then events[#events + 1] = { at = one.ended, order = i + CALLS_MAX, one = one, is_end = true } end
    end
  end
  table.sort(events, function(a, b)
    if a.at ~= b.at then return a.at < b.at end
    return a.order < b.order -- at equal times, begins come before ends
  end)
  local h, count = history.new(function() return at / 1000 end), 0
  for _, event in ipairs(events) do
    local one = event.one
    at = event.at
    if not event.is_end then
      local kind, key, a, b = mapping[one.name](unpack(one.args, 1, one.args.n))
      if kind then
        count = count + 1
        one.kind, one.op = kind, h:inv(one.client, kind, word(key), a ~= nil and word(a) or nil, b ~= nil and word(b) or nil)
      else one.kind = nil end
    elseif one.kind then write_end(h, one.op, one.kind, one) end
  end
  return h:text(), count, unmapped
end

-- Returns 'linearizable' or 'unknown' (too hard to decide), and the checker's report. Raises an error with the reason if the calls are not
-- linearizable.
function calls:check(mapping, seconds)
  local text, count, unmapped = self:text(mapping)
  if count == 0 then
    error('check_history: none of the calls is one that it knows; give it a mapping, like '
      .. "{ ['kv.set'] = function(key, value) return 'put', key, value end }", 0)
  end
  local report, why = history.check(text, seconds)
  if not report then error('check_history: ' .. why, 0) end
  if report.verdict ~= 'NOT linearizable' then return report.verdict, report end
  local explanation = history.explain('what the clients saw', report)
  if not next(unmapped) then error(explanation, 0) end
  error(('check_history: cannot judge key %s, because it has no mapping for %s, which may have changed that key. Pass a mapping of all '
    .. 'commands, with a function that returns nothing for one that changes no checked key (tidelock help scripts). It could not explain:%s')
    :format(report.key, table.concat(sorted(unmapped), ', '), explanation:match '\n.*'), 0)
end

return calls
