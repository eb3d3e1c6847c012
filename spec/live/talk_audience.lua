-- Runs the recipe "Open a talk to its audience" of the manual on one machine, and calls it from another. talk_audience_spec.lua starts it:
--
--   unshare -rnmp --fork --kill-child --mount-proc build/release/tidelock run spec/live/talk_audience.lua DIRECTORY
local json, sys = require 'tidelock.json', require 'tidelock.sys'
local dir = arg[1]
local machines = require 'spec.support.machines'(dir)

local LAPTOP, ORIGIN = '192.168.1.20', 'http://192.168.1.20:8080'

local page = assert(io.open 'lua/help/demos.md'):read '*a'
local recipe = page:match '```lua\n%-%- poll%.lua\n.-```' .. page:match '\n## Open a talk to its audience\n(.*)'
for language, text in recipe:gmatch '```(%l+)\n(.-\n)```' do
  machines.write(language == 'bash' and 'recipe.sh' or text:match '^%S+ (%S+)', text)
end

local laptop, phone = machines.add(), machines.add()
machines.sh('ip -n m%d addr add %s/24 dev eth0 && ip -n m%d addr add 192.168.1.21/24 dev eth0', laptop, LAPTOP, phone)
machines.sh('mkdir %s/bin && ln -s %s %s/bin/tidelock', dir, sys.exe(), dir)
machines.spawn(laptop, 'said', 'unshare', '--map-user=1000', '--map-group=1000', 'sh', '-c',
  ('cd %s && PATH=$PWD/bin:$PATH TMPDIR=$PWD sh -e recipe.sh < /dev/null; echo "recipe: $?"'):format(dir))

local function await(text)
  local found = pcall(machines.wait, text, function() return machines.read 'said':find(text, 1, true) end)
  assert(found, ('the talk did not say %s:\n%s'):format(text, machines.read 'said'))
end

-- Returns the HTTP status, which is 0 without a connection, and the body.
local function curl(machine, words)
  local said = machines.sh("ip netns exec m%d curl -s -m 60 --noproxy '*' -w '\n%%{http_code}' %s || true", machine, words)
  local body, status = said:match '^(.*)\n(%d+)$'
  return tonumber(status), body
end

local function call(path, args, token)
  local credential = token and ("-H 'Authorization: Bearer %s'"):format(token) or ''
  return curl(phone, ("-H 'Origin: %s' %s --json '%s' %s/db/v1/%s"):format(ORIGIN, credential, args, ORIGIN, path))
end

local function expect(wanted, status, body)
  assert(status == wanted, ('status %s, not %d: %s'):format(status, wanted, body))
  return body
end

local function next_prompt() expect(200, curl(laptop, [[-d '{"do":"continue"}' http://127.0.0.1:7400/control]])) end

-- Repeats a call that a node has refused because it knows no leader yet.
local function call_patiently(...)
  local status, body
  local args = { ... }
  machines.wait('an answer', function()
    status, body = call(unpack(args))
    return status ~= 503 or not body:find('"definite":true', 1, true)
  end)
  return expect(200, status, body)
end

await 'http://127.0.0.1:7400/'
machines.spawn(laptop, 'events', 'curl', '-sN', '--noproxy', '*', 'http://127.0.0.1:7400/events')
await 'Vote now'

local function load_page()
  assert(expect(200, curl(phone, ORIGIN .. '/db/files/vote.html')):find('Pizza!', 1, true))
  expect(200, curl(phone, ORIGIN .. '/db/client.js'))
end

load_page()
local guest = json.decode(call_patiently('guest', '[]')).token
assert(tonumber(call_patiently('poll/vote', '["pizza"]', guest)) == 1)

machines.spawn(phone, 'socket', 'curl', '-sNv', '--noproxy', '*', '-H', 'Origin: ' .. ORIGIN, '-H', 'Connection: Upgrade',
  '-H', 'Upgrade: websocket', '-H', 'Sec-WebSocket-Version: 13', '-H', 'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==', ORIGIN .. '/db/v1/socket')
machines.wait("the page's WebSocket", function() return machines.read 'socket':find '< HTTP.*\n< %s*\n' end)
assert(machines.read 'socket':find('< HTTP/1.1 101', 1, true), machines.read 'socket')

-- Each request is valid, because an operator's token gets an answer by the same way.
local operator = machines.sh('ip netns exec m%d %s token add operator --role admin --cluster-key %s/talk.key --to 127.0.0.1:7301 2> /dev/null',
  laptop, sys.exe(), dir):match '%S+'
for _, path in ipairs { 'poll/count', 'tidelock/status', 'tidelock/members', 'tidelock/snapshot' } do
  local args = path == 'poll/count' and '["pizza"]' or '[]'
  for _, token in ipairs { guest, false } do
    local _, body = call(path, args, token)
    assert(body:find('"DENIED"', 1, true), path .. ': ' .. body)
  end
  machines.wait(path .. ' for an operator', function() return call(path, args, operator) == 200 end)
end

local listening = machines.sh("ip netns exec m%d ss -Hltn | awk '$4 !~ /^127.0.0.1:/ { print $4 }'", laptop)
assert(listening == LAPTOP .. ':8080\n', listening)
for _, port in ipairs { 7400, 7301, 7302, 7303 } do expect(0, curl(phone, ('http://%s:%d/'):format(LAPTOP, port))) end
for _, path in ipairs { '/control', '/db/control' } do
  local status = curl(phone, ([[-H 'Host: 127.0.0.1' --json '{"do":"continue"}' %s%s]]):format(ORIGIN, path))
  assert(status >= 400 and status < 500, status)
end
assert(not machines.read 'said':find('Keep voting', 1, true))

next_prompt()
await 'Keep voting'
for votes = 2, 4 do -- nginx takes the nodes in turn
  load_page()
  assert(tonumber(call_patiently('poll/vote', '["pizza"]', guest)) == votes)
end
next_prompt()
await 'Verdict: 4 votes'
