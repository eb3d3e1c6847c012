-- The limits for each address in examples/proxies: webhooks have their own, and other routes keep theirs.
-- Needs: python haproxy nginx
local closed_port = require 'spec.support.closed_port'
local P = require 'spec.support.processes'
local proxy = require 'spec.support.proxy'

local SERVICE = [[
local function take(ctx) ctx.state.count = ctx.state.count + 1 end
return { name = 'inbox', version = 1, vars = { count = 0 },
  queries = { count = function(ctx) return ctx.state.count end },
  commands = { take = { allow = 'guests', webhook = {}, args = 'body', run = take } } }]]

-- `deliver` and `watch` print how many requests got each status. Connections stay open until the program ends.
local CLIENT = [[
import collections, http.client, ssl, sys
port, webhook_port, certificate, token = sys.argv[1:]
context = ssl.create_default_context(cafile=certificate)
context.check_hostname = False
kept = []

def send_together(port, count, *request):
    connections = [http.client.HTTPSConnection('127.0.0.1', int(port), timeout=60, context=context) for _ in range(count)]
    try:
        for connection in connections:
            connection.connect()
    except OSError:
        return ['closed']
    for connection in connections:
        connection.request(*request)
    responses = [connection.getresponse() for connection in connections]
    kept.extend(connections + responses)
    return [response.status for response in responses]

def deliver(count):
    print(dict(collections.Counter(send_together(webhook_port, count, 'POST', '/db/v1/webhooks/inbox/take', b'{}'))))

def watch(count, path, port=port):
    request = ('GET', path + '?mount=inbox', None, {'Authorization': 'Bearer ' + token})
    print(dict(collections.Counter(send_together(port, 1, *request)[0] for _ in range(count))))
]]

for _, name in ipairs { 'nginx', 'haproxy' } do
  describe('the shipped configuration of #' .. name, function()
    local p, port, webhook_port, key, token

    local function run(code)
      local client = p:write('client.py', CLIENT .. code)
      local _, said = P.sh(('/usr/bin/python3 %s %d %d %s %s 2>&1'):format(client, port, webhook_port, p:path 'site.pem.crt', token))
      return said
    end

    before_each(function()
      p = P.new(1)
      port = closed_port()
      webhook_port = name == 'haproxy' and closed_port() or port
      key = ' --timeout 60000 --cluster-key ' .. p:path 'key'
      p:says('key new ' .. p:path 'key', 0)
      p:write('cluster.crt', p:says('key cert ' .. p:path 'key', 0))
      local service = p:write('inbox.lua', SERVICE)
      p:start(1, 'n1', ('--machine %s --cluster %s --key %s --http-host db.example'):format(service, p.line, p:path 'key'))
      p:says('status --wait' .. key, 0)
      token = p:says('token add anna --role read' .. key, 0):match '%S+'
      local config = proxy.of_manual(p, name, port, webhook_port):gsub('(server [^\n]-127%.0%.0%.1:)%d+', '%1' .. p.ports[1])
      config = config:gsub(' [25]s', ' 60s') -- a busy machine takes long to open all connections of a burst, also those to the node
      config = config:gsub('default%-server check', '%0 inter 60s') -- HAProxy's checks wait for only one interval
      if name == 'nginx' then config = 'error_log stderr warn;\n' .. config end -- the level at which it logs a delay
      proxy.start(p, name, port, config)
    end)
    after_each(function() p:close() end)

    it('passes a burst of 100 webhooks without delay', function()
      assert.equal('{200: 100}\n', run 'deliver(100)')
      assert.equal('100\n', p:says('query inbox.count' .. key, 0))
      assert.is_nil(p:read(name .. port .. '.said'):match 'delaying request')
    end)

    it('allows 32 open requests on other routes, and webhooks beside them', function()
      local refusal = name == 'haproxy' and "'closed'" or '429' -- HAProxy refuses before the TLS handshake
      assert.equal('{200: 32, ' .. refusal .. ': 2}\n{200: 5}\n', run 'watch(34, "/db/v1/watch")\ndeliver(5)')
    end)

    for _, path in ipairs { '/db/v1/watch', '/db/v1/webhooks/../watch' } do
      it("does not give the webhooks' limits to " .. path, function()
        assert.matches('^{200: 32}\n{4%d%d: 1}\n$', run(('watch(32, "/db/v1/watch")\nwatch(1, %q, webhook_port)'):format(path)))
      end)
    end
  end)
end
