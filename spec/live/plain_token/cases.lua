-- For run.sh, in the binary or with the rock. TIDELOCK_TOKEN may only read, so a refused write shows that the node has got it.
local client = require 'tidelock.client'
local token = os.getenv 'TIDELOCK_TOKEN'

local function refuses(text, c)
  local _, err = c:call('kv.set', 'a', 1)
  assert(err and err.code == 'DENIED' and err.message:find(text), tostring(err))
end

refuses('without TLS', client.new())
refuses('without TLS', client.new('127.0.0.1:7301,192.0.2.1:7301', { token = token }))
refuses('without TLS', client.new(nil, { token = function() return token end }))
refuses('without TLS', client.connect_visitor(nil, token))
refuses('the token reader', client.new(nil, { token = token, insecure = true }))
refuses('the token reader', client.new '127.0.0.1:7301')
refuses(arg[1] == 'rock' and 'the token reader' or 'without TLS', -- the binary does not call `connect`
  client.new(nil, { token = token, connect = function(host, port) return require 'socket'.connect(host, port) end }))
local made, why = pcall(client.new, nil, { token = nil }) -- without a token, this node would let it write
assert(not made and why:find 'TIDELOCK_TOKEN is set', 'a client with options has taken or ignored TIDELOCK_TOKEN')

for insecure, addresses in pairs { [false] = 1, [true] = 2 } do
  local c = client.new('127.0.0.1:7301', { token = token, discover = true, insecure = insecure })
  refuses('the token reader', c)
  assert(#c.list == addresses)
end
