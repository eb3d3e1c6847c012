-- exchange.lua: one request and its answer on a kept connection, over HTTP or the Redis protocol.
local PATIENCE_S = 60

local exchange = {}

---@param socket userdata
---@param request string
---@param head string a pattern that captures the size of the answer's body, and the position where it begins
---@param trailer integer bytes after the body
---@return string body
local function ask(socket, request, head, trailer)
  assert(socket:send(request, PATIENCE_S))
  local answer = ''
  while true do
    local more = assert(socket:receive(PATIENCE_S))
    assert(more ~= '', 'the server has closed the connection')
    answer = answer .. more
    local size, first = answer:match(head)
    if size and #answer >= first - 1 + size + trailer then return answer:sub(first, first - 1 + size) end
  end
end

---@param socket userdata
---@param target string the method and the path
---@param body string
---@return string body
function exchange.http(socket, target, body)
  local request = '%s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s'
  return ask(socket, request:format(target, #body, body), '\nContent%-Length: *(%d+).-\r\n\r\n()', 0)
end

--- Sends a command whose answer is a bulk string.
---@param socket userdata
---@param ... string
---@return string
function exchange.redis(socket, ...)
  local words = { ... }
  for i, word in ipairs(words) do words[i] = ('$%d\r\n%s\r\n'):format(#word, word) end
  return ask(socket, ('*%d\r\n%s'):format(#words, table.concat(words)), '^%$(%d+)\r\n()', 2)
end

return exchange
