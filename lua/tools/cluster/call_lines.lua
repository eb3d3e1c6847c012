-- tools/cluster/call_lines.lua: writes the calls of a script's clients and workers to the recording.
--
-- A reply repeats what identifies its call, because views of a busy run leave requests out.
local client = require 'tidelock.client'

local call_lines = {}

--- Returns the id of the node that a client is connected to. A simulated client lists nodes, and a real one lists addresses.
---@param cluster table
---@param c table
---@return integer?
local function node_of(cluster, c)
  local entry = c.list[c.at]
  if entry.id then return entry.id end
  for _, n in ipairs(cluster.list) do
    if entry.name == n.member or entry.name == n:address() then return n.id end
  end
end

--- Records the start of a call.
---@param cluster table
---@param call table of tools/cluster/call_history.lua, whose copies of the arguments the script cannot change later
---@param options { name?: string, user?: string, node?: table, read?: string }
---@param is_query? boolean
---@return table request
function call_lines.began(cluster, call, options, is_query)
  cluster.requests = cluster.requests + 1
  local request = { at = call.began, kind = 'request', request = cluster.requests, name = call.name,
    args = { unpack(call.args, 1, call.args.n) }, client = options.name or options.user,
    to = options.node and options.node.id, read = is_query and (options.read or 'linearizable') or nil }
  cluster.recording:add_call(request)
  return request
end

local sent = setmetatable({}, { __mode = 'k' }) ---@type table<table, table<string, integer>> by cluster, then by session and seq

--- Returns the seq of the command that a client has just sent in a session, and how often that was sent again, by this call or others.
---@param cluster table
---@param c table
---@param ok boolean
---@return integer? seq
---@return integer? retries nil instead of 0
local function ticket_of(cluster, c, ok)
  local options = c.sent
  c.sent = nil
  if not (options and options.session) then return nil end
  sent[cluster] = sent[cluster] or {}
  local counts, key = sent[cluster], options.session .. ' ' .. options.seq
  counts[key] = (counts[key] or -1) + math.max(1, c.unknown + (ok and 1 or 0)) -- refused attempts have not reached a log
  return options.seq, counts[key] > 0 and counts[key] or nil
end

--- Records the end of a call.
---@param cluster table
---@param call table
---@param request table from `began`
---@param c table the client that made the call
---@param index? integer of the command's entry, or of the state that a query has read
function call_lines.ended(cluster, call, request, c, index)
  local err, seq, retries = call.err, ticket_of(cluster, c, not call.err)
  cluster.recording:add_call { at = call.ended, kind = 'reply', request = request.request, ok = not err,
    definite = not err or err.definite == true, index = not err and index or nil,
    value = err and { code = err.code, message = err.message, data = err.data } or call.value,
    name = request.name, args = err and request.args, client = request.client, read = request.read, seq = seq, retries = retries,
    to = request.to or not (err and client.may_pass(err)) and node_of(cluster, c) or nil, ms = math.floor((call.ended - call.began) * 10) / 10 }
end

return call_lines
