-- cli/past_state.lua: builds the state of a past moment in this process, for commands that take --at.
local call, past, sys = require 'cli.call', require 'tools.replay.past', require 'tidelock.sys'

local TIMEOUT_MS = 10000

---@param client table
---@param moment { index?: integer, ms?: integer }
---@param tell fun(sentence: string)?
---@return table? machine, any index_or_why, any warning_or_err on failure the cluster's error, if it gave one
local function build(client, moment, tell)
  local source, why, err = past.open { client = client, tell = tell }
  if not source then return nil, why, err end
  local index, m, failure = moment.index, nil, nil
  if not index then index, failure = source:index_at(moment.ms) end
  if index then m, failure = source:machine_at(index) end
  source:close()
  if not m then return nil, failure, source:error() or { code = 'NOT_FOUND' } end
  local warning = index == source.last and source.warning or nil
  if warning and tell then tell(warning) end
  return m, index, warning
end

--- Each node has its own archive, and one that caught up from a snapshot lacks what came before. So all listed nodes are tried.
---@param text string an index or a time, as `tidelock at` takes them
---@param options table of the command
---@param cli table
---@return table machine, integer index, string? warning if the node may lack later entries; it is printed unless options.json is set
return function(text, options, cli)
  local now = math.floor(sys.wall() * 1000)
  local moment, wrong = past.parse_moment(text, now)
  if not moment then return cli.stop(2, '--at: ', wrong) end
  if moment.ms and moment.ms > now then cli.stop(5, '--at: ', text, ' is in the future') end
  local function ask(address)
    local client = call.client(options, cli, cli.timeout(options) or TIMEOUT_MS, address)
    local m, index, err = build(client, moment, call.noter(options, cli))
    client:close()
    return m, index, err
  end
  local m, result, err = ask(nil)
  if m then return m, result, err end
  local addresses = call.addresses(options)
  for address in (err and err.code == 'NOT_FOUND' and addresses:find(',', 1, true) and addresses or ''):gmatch '[^,]+' do
    local other, index, warning = ask(address)
    if other then return other, index, warning end
  end
  return cli.stop(err and call.exit_code(err, true) or 1, result)
end
