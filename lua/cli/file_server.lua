-- cli/file_server.lua: an HTTP server for browsers on this machine, for commands that run no node. A connection has one request.
-- It never blocks on a connection, so its owner can run it between other work.
local sys = require 'tidelock.sys'

local file_server, server, connection = {}, {}, {}
server.__index, connection.__index = server, connection

local HEAD_MAX, BODY_MAX, UNSENT_MAX = 16384, 1024, 16 * 1024 * 1024 -- bytes
local CONNECTIONS_MAX, SECONDS_MAX = 64, 30 -- event streams have no time limit
local REASONS = { [200] = 'OK', [302] = 'Found', [400] = 'Bad Request', [403] = 'Forbidden', [404] = 'Not Found', [405] = 'Method Not Allowed',
  [409] = 'Conflict', [413] = 'Content Too Large', [422] = 'Unprocessable Content', [431] = 'Request Header Fields Too Large',
  [503] = 'Service Unavailable' }

-- Another site can let its own name lead to this machine. Then the browser sends that name.
local HOSTS = { ['127.0.0.1'] = true, localhost = true, ['[::1]'] = true }

local function bytes_of(answer, bodiless)
  local body = answer.type and (answer.body or '') or (answer.body or '') .. '\n'
  local head = { ('HTTP/1.1 %d %s'):format(answer.status, REASONS[answer.status]),
    'Content-Type: ' .. (answer.type or 'text/plain; charset=utf-8'), 'X-Content-Type-Options: nosniff', 'Cache-Control: no-store',
    'Connection: close', 'Content-Security-Policy: ' .. (answer.policy or "default-src 'none'") }
  if not answer.endless then head[#head + 1] = 'Content-Length: ' .. #body end
  if answer.location then head[#head + 1] = 'Location: ' .. answer.location end
  if answer.allow then head[#head + 1] = 'Allow: ' .. answer.allow end
  return table.concat(head, '\r\n') .. '\r\n\r\n' .. (bodiless and '' or body)
end
file_server.bytes_of = bytes_of

-- Returns the refusal of a request that another site may have caused, or that a proxy has forwarded. Following a link to the page is allowed.
local function refuse_foreign(header)
  local host, origin, site = header 'host' or '', header 'origin', header 'sec%-fetch%-site'
  if not HOSTS[host:gsub(':%d+$', '')] or header 'x%-forwarded%-for' or header 'forwarded' or header 'x%-real%-ip' then
    return { status = 403, body = 'open this page as 127.0.0.1 or localhost, without a proxy' }
  end
  if origin and origin ~= 'http://' .. host or site and site:find '%-site$' and header 'sec%-fetch%-dest' ~= 'document' then
    return { status = 403, body = 'requests from other origins are refused' }
  end
end

-- Returns the bytes that answer what a connection has sent; nil: the request is incomplete.
-- find(path, body) -> { status, body, type (none: the body is a line of text), policy, location }, or a function that takes over the
-- connection, which is then returned in place of bytes. posts: the set of paths that take POST instead of GET.
function file_server.answer(input, find, posts)
  local last = input:find('\r\n\r\n', 1, true)
  if (last or #input) > HEAD_MAX then return bytes_of { status = 431, body = ('a request has at most %d bytes'):format(HEAD_MAX) } end
  if not last then return nil end
  local head = input:sub(1, last + 1)
  local method, target = head:match '^(%u+) (/%S*) HTTP/1%.[01]\r\n'
  if not method then return bytes_of { status = 400, body = 'this is no request of HTTP/1.1' } end
  local function header(name) return head:lower():match('\r\n' .. name .. ':[ \t]*(%S*)') end
  local path = target:match '^[^?]*'
  local post = posts and posts[path]
  if post and method ~= 'POST' then return bytes_of { status = 405, body = 'use POST', allow = 'POST' } end
  if not post and method ~= 'GET' and method ~= 'HEAD' then return bytes_of { status = 405, body = 'use GET', allow = 'GET, HEAD' } end
  local size = post and tonumber((header 'content%-length' or ''):match '^%d+$') or 0
  local answer = refuse_foreign(header) or size > BODY_MAX and { status = 413, body = ('a body has at most %d bytes'):format(BODY_MAX) }
  if not answer and #input < last + 3 + size then return nil end
  answer = answer or find(path, input:sub(last + 4, last + 3 + size))
  return type(answer) == 'function' and answer or bytes_of(answer, method == 'HEAD')
end

function connection:close()
  self.closed, self.output = true, {}
  self.socket:close()
end

local function write(self)
  while self.output[1] do
    local count = self.socket:put(self.output[1], self.sent + 1)
    if not count then return self:close() end
    self.sent, self.unsent = self.sent + count, self.unsent - count
    if self.sent < #self.output[1] then return end
    table.remove(self.output, 1)
    self.sent = 0
  end
  if self.complete then self:close() end
end

-- Queues bytes, and sends as many as the socket takes. Closes the connection of a browser that is too far behind.
function connection:send(bytes)
  if self.closed then return end
  if self.unsent > UNSENT_MAX then return self:close() end
  self.output[#self.output + 1], self.unsent = bytes, self.unsent + #bytes
  write(self)
end

-- Sends the answer to a request whose connection was taken over.
function connection:reply(answer)
  self.complete = true
  self:send(bytes_of(answer))
end

-- Begins an answer of server-sent events. The caller limits the number of these.
function connection:begin_events()
  self.deadline = math.huge
  self:send(bytes_of { status = 200, type = 'text/event-stream', endless = true })
end

local function read(self, one)
  local bytes, why = one.socket:receive(-1)
  if bytes == '' or not bytes and why ~= 'timeout' then return one:close() end
  if not bytes or not one.input then return end
  one.input = one.input .. bytes
  local answer = file_server.answer(one.input, self.find, self.posts)
  if not answer then return end
  one.input = nil
  if type(answer) == 'function' then return answer(one) end
  one.complete = true
  one:send(answer)
end

-- Beyond CONNECTIONS_MAX, a new connection replaces the oldest one that is not an event stream.
local function accept(self)
  local socket = self.listener:accept()
  if not socket then return false end
  local open = self.open
  open[#open + 1] = setmetatable({ socket = socket, input = '', output = {}, sent = 0, unsent = 0, deadline = sys.now() + SECONDS_MAX },
    connection)
  for i, one in ipairs(open) do
    if #open <= CONNECTIONS_MAX then break end
    if one.deadline < math.huge then table.remove(open, i):close() end
  end
  return true
end

-- Waits up to `seconds` for a socket to become ready, then reads and writes what it can.
function server:step(seconds)
  if seconds > 0 then
    local readers, writers = { self.listener }, {}
    for _, one in ipairs(self.open) do
      if not one.closed then table.insert(one.complete and writers or readers, one.socket) end
      if one.output[1] and not one.complete then writers[#writers + 1] = one.socket end
    end
    sys.poll(readers, seconds, writers)
  end
  for _ = 1, 8 do if not accept(self) then break end end
  local kept = {}
  for _, one in ipairs(self.open) do
    if not one.closed and sys.now() > one.deadline then one:close() end
    if not one.closed and not one.complete then read(self, one) end
    if not one.closed then write(one) end
    if not one.closed then kept[#kept + 1] = one end
  end
  self.open = kept
end

-- find, posts: as for file_server.answer
function file_server.new(listener, find, posts) return setmetatable({ listener = listener, find = find, posts = posts, open = {} }, server) end

return file_server
