-- The Python client amid busy threads, silent addresses and cancellations.
-- PYTHON names another interpreter that has websockets, to try other versions.
-- Needs: python
local P = require 'spec.support.processes'
local closed_port = require 'spec.support.closed_port'
local seeds = require 'spec.support.seeds'

local PYTHON = 'PYTHONPATH=src/package/python timeout 900 ' .. (os.getenv 'PYTHON' or '/usr/bin/python3') .. ' -B spec/live/'
local SERVICE = ' --machine spec/live/conformance/service.lua'

describe('the Python client', function()
  local p

  local function succeeds(script, environment)
    local status, said = P.sh(('%s %s%s 2>&1'):format(environment or '', PYTHON, script))
    assert(status == 0, said)
    return said
  end

  local function close_clients(environment)
    local script = ('conformance/closing.py 127.0.0.1:%d %d %d %d'):format(p.ports[1], p.pids[1].pid, seeds.range(2))
    assert.equal('nothing is left\n', succeeds(script, environment))
  end

  before_each(function() p = P.new(1) end)
  after_each(function() p:close() end)

  it('fails over although addresses are silent and threads are busy', function()
    local advertised = closed_port()
    p:start(1, 'n1', ('--cluster 1=127.0.0.1:%d --advertise 127.0.0.1:%d --http-host db.invalid'):format(advertised, advertised) .. SERVICE)
    p:ready()
    succeeds(('python/failover.py %d %d'):format(p.ports[1], advertised))
  end)

  it('leaves nothing behind when it is closed or cancelled, with a healthy, frozen or dead node', function()
    p:start(1, 'n1', '--cluster ' .. p.line .. SERVICE)
    p:ready()
    close_clients()
  end)

  it('leaves nothing behind under TLS', function()
    local key = p:path 'key'
    p:says('key new ' .. key, 0)
    local certificate = p:write('cluster.crt', p:says('key cert ' .. key, 0))
    p:start(1, 'n1', ('--cluster %s --key %s'):format(p.line, key) .. SERVICE)
    p:says('status --wait --timeout 60000 --cluster-key ' .. key, 0)
    local token = p:says('token add app --role write --cluster-key ' .. key, 0):match 'tidelock_%w+'
    close_clients(('TIDELOCK_TLS_CA=%s TIDELOCK_TOKEN=%s'):format(certificate, token))
  end)
end)
