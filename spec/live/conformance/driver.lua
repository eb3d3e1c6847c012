-- Drives the Lua client; see README.md. tidelock run driver.lua
local clients, json = require 'tidelock.client', require 'tidelock.json'
local client, session, ttl, streams
local ops = {}

local function described(err) return { code = err.code, definite = err.definite, data = err.data } end

local function record(stream, item, err)
  if item then stream.items[#stream.items + 1] = item.value or item.data else stream.error = described(err) end
  return stream.items[#stream.items]
end

function ops.connect(request)
  for _, stream in pairs(streams or {}) do stream.source:close() end
  if client then client:close() end
  client = assert(clients.new(table.concat(request.addresses, ','),
    { timeout = request.timeout, token = request.token:match '.+', ca = request.ca, discover = true }))
  session, ttl, streams = nil, request.ttl, {}
  return {}
end

function ops.follow(request)
  streams = { live = { source = assert(client:live('c.count', request.key)), items = {} },
    watch = { source = assert(client:watch('c.added', { prefix = request.key })), items = {} } }
  record(streams.live, streams.live.source:next())
  return {}
end

local function call(request)
  local value, err, index
  if not session then session, err = client:session { ttl = ttl, renew = true } end
  if session then value, err, index = session:call(request.name, unpack(request.args)) end
  if err then return { error = described(err) } end
  return { value = value, live = streams.live and record(streams.live, streams.live.source:at_least(index)) }
end

function ops.call(request)
  local results = {}
  for i = 1, request.count do results[i] = call(request) end
  return { results = results }
end

function ops.collect(request)
  local reply = {}
  for name, stream in pairs(streams) do
    while stream.items[#stream.items] ~= request.last and not stream.error do
      local item, err = stream.source:next(request.timeout)
      if err and err.code == 'TIMEOUT' then break end
      record(stream, item, err)
    end
    reply[name] = { items = stream.items, error = stream.error }
  end
  return reply
end

for line in io.lines() do
  local request = json.decode(line)
  io.write(json.encode(ops[request.op](request)), '\n')
  io.flush()
end
