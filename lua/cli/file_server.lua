-- cli/file_server.lua: gives files to a browser on this machine, for a command that runs no node. A connection has one request.
local sys = require 'tidelock.sys'

local file_server = {}

local HEAD_MAX, CONNECTIONS_MAX, SECONDS_MAX = 16384, 64, 30 -- bytes of a request; at a time; that a connection lasts
local REASONS = { [200] = 'OK', [302] = 'Found', [400] = 'Bad Request', [403] = 'Forbidden', [404] = 'Not Found', [405] = 'Method Not Allowed',
  [422] = 'Unprocessable Content', [431] = 'Request Header Fields Too Large' }

-- Another site can let its own name lead to this machine. Then the browser sends that name.
local HOSTS = { ['127.0.0.1'] = true, localhost = true, ['[::1]'] = true }

local function bytes_of(answer, bodiless)
  local body = answer.type and answer.body or (answer.body or '') .. '\n'
  local head = { ('HTTP/1.1 %d %s'):format(answer.status, REASONS[answer.status]), 'Content-Length: ' .. #body,
    'Content-Type: ' .. (answer.type or 'text/plain; charset=utf-8'), 'X-Content-Type-Options: nosniff', 'Cache-Control: no-store',
    'Connection: close', 'Content-Security-Policy: ' .. (answer.policy or "default-src 'none'") }
  if answer.location then head[#head + 1] = 'Location: ' .. answer.location end
  if answer.status == 405 then head[#head + 1] = 'Allow: GET, HEAD' end
  return table.concat(head, '\r\n') .. '\r\n\r\n' .. (bodiless and '' or body)
end

-- Returns the bytes that answer what a connection has sent; nil: the request is not whole yet.
-- find(path) -> { status, body, type (none: the body is a line of text), policy, location }
function file_server.answer(input, find)
  local last = input:find('\r\n\r\n', 1, true)
  if (last or #input) > HEAD_MAX then return bytes_of { status = 431, body = ('a request has at most %d bytes'):format(HEAD_MAX) } end
  if not last then return nil end
  local head = input:sub(1, last + 1)
  local method, target = head:match '^(%u+) (/%S*) HTTP/1%.[01]\r\n'
  if not method then return bytes_of { status = 400, body = 'this is no request of HTTP/1.1' } end
  if method ~= 'GET' and method ~= 'HEAD' then return bytes_of { status = 405, body = 'use GET' } end
  local host = (head:lower():match '\r\nhost:[ \t]*(%S*)' or ''):gsub(':%d+$', '')
  local answer = HOSTS[host] and find(target:match '^[^?]*') or { status = 403, body = 'open this page as 127.0.0.1 or localhost' }
  return bytes_of(answer, method == 'HEAD')
end

-- Reads and writes what can be without waiting. Returns false when the connection is over.
local function serve(one, find)
  if not one.output then
    local bytes, why = one.socket:receive(0)
    if bytes == '' or not bytes and why ~= 'timeout' then return false end
    one.input = one.input .. (bytes or '')
    one.output = file_server.answer(one.input, find)
    if not one.output then return true end
  end
  local count = one.socket:put(one.output, one.sent + 1)
  one.sent = one.sent + (count or 0)
  return count ~= nil and one.sent < #one.output
end

-- Serves until sys.interrupted(). Beyond CONNECTIONS_MAX, a new connection takes the place of the oldest.
function file_server.run(listener, find)
  local open = {}
  while not sys.interrupted() do
    local readers, writers, kept = { listener }, {}, {}
    for _, one in ipairs(open) do table.insert(one.output and writers or readers, one.socket) end
    sys.poll(readers, 1, writers)
    local socket = listener:accept()
    if socket then open[#open + 1] = { socket = socket, input = '', sent = 0, deadline = sys.now() + SECONDS_MAX } end
    if #open > CONNECTIONS_MAX then table.remove(open, 1).socket:close() end
    for _, one in ipairs(open) do
      if sys.now() < one.deadline and serve(one, find) then kept[#kept + 1] = one else one.socket:close() end
    end
    open = kept
  end
end

return file_server
