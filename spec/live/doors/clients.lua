-- clients.lua: HTTP and the Redis protocol for scripts that drive a cluster of real nodes: while a client waits, other tasks run.
--
--   local client = clients.new 'http'                   or 'redis'
--   client:ask(port, { { 'kv.set', 'a', '1' }, { 'kv.get', 'a' } }, ms)          a pipeline -> { { value, err }, { value, err } }
--   client:ask(port, { { 'kv.set', 'a', '1' }, { 'kv.set', 'b', '1' } }, ms, true)   one entry, all or nothing
--
-- err: { code, definite }. Answers name no request. So if a connection breaks, or the time is over, the outcome of all that has no answer is
-- unknown. Only what was never sent has certainly not happened.
local sys, json, tasks = require 'tidelock.sys', require 'tidelock.json', require 'tools.cluster.tasks'

local client, protocols = {}, {}
client.__index = client

-- --- HTTP ---

protocols.http = {}

local function post(path, body)
  return ('POST /v1/%s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s'):format(path, #body, body)
end

function protocols.http.write(requests, atomic)
  local parts = {}
  for i, request in ipairs(requests) do
    local args = json.encode { unpack(request, 2) }
    parts[i] = atomic and ('["%s",%s]'):format(request[1], args) or post(request[1]:gsub('%.', '/'), args)
  end
  return atomic and post('batch', '[' .. table.concat(parts, ',') .. ']') or table.concat(parts)
end

-- Reads one answer from the byte `at` on -> the place behind it, value, err; nil: more must come
function protocols.http.read(input, at)
  local head, from = input:match('^(HTTP/1.1 .-\r\n)\r\n()', at)
  local status, size = (head or ''):match '^HTTP/1.1 (%d+).*\r\nContent%-Length: *(%d+)'
  if not from or #input < from + size - 1 then return nil end
  local text = input:sub(from, from + size - 1)
  local body = json.decode(text:find '^%[null' and '[]' or text) -- a list in Lua holds no null
  if status == '200' then return from + size, body end
  return from + size, nil, body.error
end

-- --- the Redis protocol ---

protocols.redis = {}

local ALIASES = { ['kv.get'] = 'GET', ['kv.set'] = 'SET', ['kv.del'] = 'DEL' }
local CODES = { NOTFOUND = 'NOT_FOUND' }

local function words(list)
  local parts = { ('*%d\r\n'):format(#list) }
  for i, word in ipairs(list) do parts[i + 1] = ('$%d\r\n%s\r\n'):format(#word, word) end
  return table.concat(parts)
end

function protocols.redis.write(requests, atomic)
  local parts = {}
  for i, request in ipairs(requests) do parts[i] = words { ALIASES[request[1]] or request[1], unpack(request, 2) } end
  local all = table.concat(parts)
  return atomic and words { 'MULTI' } .. all .. words { 'EXEC' } or all
end

function protocols.redis.read(input, at)
  local kind, line, from = input:match('^([+:$*-])([^\r]*)\r\n()', at)
  if not kind then return nil end
  if kind == '-' then
    local code = line:match '%S+'
    return from, nil, { code = CODES[code] or code, message = line, definite = code ~= 'UNKNOWN' }
  elseif kind == '+' then return from, line
  elseif kind == ':' then return from, tonumber(line)
  elseif line == '-1' then return from, nil
  elseif kind == '$' then
    if #input < from + line + 1 then return nil end
    return from + line + 2, input:sub(from, from + line - 1)
  end
  local list = {}
  for i = 1, tonumber(line) do
    from, list[i] = protocols.redis.read(input, from)
    if not from then return nil end
  end
  return from, list
end

-- --- both ---

function client:close()
  if self.socket then self.socket:close() end
  self.socket = nil
end

local function connect(self, port)
  if self.socket and self.port == port and self.socket:is_open() then return true end
  self:close()
  self.socket, self.port, self.input = sys.connect('127.0.0.1', port, 1), port, ''
  return self.socket ~= nil
end

-- Waits for more bytes. -> false: the other side has closed, or the time is over
function client:receive(deadline)
  local got = tasks.wait(deadline, function()
    local bytes, why = self.socket:receive(-1)
    return (bytes or why ~= 'timeout') and { bytes or '' }
  end, self.socket)
  if not got or got[1] == '' then return false end
  self.input = self.input .. got[1]
  return true
end

-- Reads the next answer. -> true, value, err; false: there is none
local function next_answer(self, deadline)
  while true do
    local after, value, err = self.protocol.read(self.input, 1)
    if after then
      self.input = self.input:sub(after)
      return true, value, err
    end
    if not self:receive(deadline) then return false end
  end
end

local function for_all(requests, ...)
  local results = {}
  for i = 1, #requests do results[i] = { ... } end
  return results
end

function client:ask(port, requests, ms, atomic)
  local deadline = tasks.now() + ms
  if not connect(self, port) then return for_all(requests, nil, { code = 'NO_LEADER', definite = true }) end
  self.socket:send(self.protocol.write(requests, atomic), 1)
  local lost, results = { code = 'LOST', definite = false }, {}
  local before = atomic and self.protocol == protocols.redis and #requests + 1 or 0 -- OK and QUEUED
  local answers = before + (atomic and 1 or #requests)
  for i = 1, answers do
    local there, value, err
    if self.socket then there, value, err = next_answer(self, deadline) end
    if not there then
      self:close()
      err = lost
    end
    if i > before then results[i - before] = { value, err } end
  end
  if not atomic then return results end
  local values, err = unpack(results[1], 1, 2)
  for i = 1, #requests do results[i] = { values and values[i], err } end
  return results
end

local clients = {}

function clients.new(kind) return setmetatable({ protocol = protocols[kind] }, client) end

-- Follows server-sent events of an address like 'v1/kv/list?live', at one node after the other, as a browser does: calls take(data) for each,
-- until over() is true.
function clients.follow(ports, address, take, over)
  local self, id = clients.new 'http', nil
  while not over() do
    if connect(self, ports[math.random(#ports)]) then
      self.socket:send(('GET /%s HTTP/1.1\r\nHost: localhost\r\n%s\r\n'):format(address, id and 'Last-Event-ID: ' .. id .. '\r\n' or ''), 1)
      while not over() do
        local event, after = self.input:match '^(.-)\n\n()'
        if self.input:find '^HTTP/1.1 [^2]' then break
        elseif event then -- the first one comes with the head of the answer
          self.input = self.input:sub(after)
          id = ('\n' .. event):match '\nid: ([^\n]+)' or id
          local data = event:match '\ndata: ([^\n]*)'
          if data and not event:find('\nevent: ', 1, true) then take(data) end
        elseif not self:receive(tasks.now() + 200) and not self.socket:is_open() then break end
      end
    end
    self:close()
    tasks.sleep(100)
  end
end

return clients
