-- cli/audit.lua: prints who changed code, access, limits, members, tasks and flows.
local wire, call = require 'tidelock.wire', require 'cli.call'
local escape, time_text, common = require 'internal.escape', require 'internal.time_text', require 'cli.common_options'

local audit = {
  summary = 'list who changed code, tokens, limits, members, tasks and flows', part = 'Operate', pages = 'security',
  forms = { { 'tidelock audit' } },
  paragraphs = { 'Prints the latest changes, oldest first: cluster time, log index, who, action and detail. It needs the role admin.' },
  options = {
    common.to(), common.timeout '5s',
    { '--json', 'print {"ok":[{action, detail, index, time_ms, who}, ...],"index":n} or {"error":{...}}' },
  },
}

---@param options table<string, any>
---@param rest string[]
---@param cli table
---@return integer status
function audit.run(options, rest, cli)
  if rest[1] then cli.stop(2, 'audit takes no arguments') end
  local c = call.client(options, cli, options.timeout or 5000)
  local value, err, index = c:raw('tidelock.audit', wire.pack {}, {}, true)
  c:close()
  if not value then return call.refused(options, err, cli, true) end
  local _, records = wire.unpack(value)
  table.sort(records, function(a, b) return a.index < b.index end)
  if options.json then call.print_answer(options, records[1] and wire.pack(records) or value, index) return 0 end
  for _, one in ipairs(records) do
    local detail = one.detail:gsub(' ends_ms=(%d+)$', function(ms)
      return ms == '0' and '' or ' until ' .. time_text(math.min(tonumber(ms) or 0, 2^47))
    end)
    io.stdout:write(escape.line(('%s %8.0f  %-18s %-16s %s'):format(time_text(one.time_ms), one.index, one.who, one.action, detail)), '\n')
  end
  if not records[1] then cli.say('no changes are recorded') end
  return 0
end

return audit
