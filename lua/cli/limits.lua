-- cli/limits.lua: shows or changes the replicated limits.
local node, wire, common = require 'tidelock.node', require 'tidelock.wire', require 'cli.common_options'
local call, sorted = require 'cli.call', require 'internal.names'.sorted

local limits = {
  summary = 'show or change the replicated limits', part = 'Operate', pages = 'limits',
  forms = { { 'tidelock limits [NAME [VALUE]]' } },
  examples = {
    { 'tidelock limits', 'show all limits' },
    { 'tidelock limits quota', 'show one' },
    { 'tidelock limits quota 1GiB', 'services may keep this much; prints the old value' },
  },
  paragraphs = { 'A change is an entry of the log, and applies to all nodes. If a value is out of range, the error names the range.' },
  options = { common.to(), common.timeout '5s', common.json 'for a change, value is the old one' },
}

-- Returns one limit of all, packed.
local function pick(value, name, cli)
  local _, all = wire.unpack(value)
  if not all[name] then cli.stop(2, 'there is no limit ', name, '; tidelock limits lists them') end
  return wire.pack(all[name])
end

local function print_all(value)
  local _, all = wire.unpack(value)
  for _, name in ipairs(sorted(all)) do io.stdout:write(('%-16s %.0f\n'):format(name, all[name])) end
end

function limits.run(options, rest, cli)
  if #rest > 2 then cli.stop(2, 'limits takes a name and a value, a name, or nothing') end
  local kind = rest[2] and (rest[1]:find '_ms$' and 'ms' or (rest[1] == 'quota' or rest[1]:find '_bytes$') and 'size' or 'count')
  local number, why
  if kind then number, why = node.quantity(kind, rest[2], 0, 2^53 - 1) end
  -- The cluster knows the range, and names it in its own refusal.
  if why then cli.stop(2, 'limits ', rest[1], ' ', rest[2], ': ', (why:gsub(' from 0 to %S+', ''))) end
  local c = call.client(options, cli, options.timeout or 5000)
  local asks = not number
  local value, err, index = c:raw('tidelock.limits', wire.pack(asks and {} or { rest[1], number }), {}, asks)
  c:close()
  if not value then return call.refused(options, err, cli, asks) end
  if asks and rest[1] then value = pick(value, rest[1], cli) end
  if #rest == 0 and not options.json then print_all(value) else call.print_answer(options, value, index) end
  if not asks and not options.json then
    local _, before = wire.unpack(value)
    cli.say(('%s was %.0f, and is %.0f from entry %.0f on'):format(rest[1], before, number, index))
  end
  return 0
end

return limits
