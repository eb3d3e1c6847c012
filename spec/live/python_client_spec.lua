-- The Python client as users get it: the wheel, in a virtual environment outside the checkout, against a node with TLS.
-- PYTHON names another interpreter that has pip, websockets and uvloop, to try other versions. An old mypy may fail on a newer one.
-- Needs: python
local P = require 'spec.support.processes'

describe('the wheel', function()
  local p, python, root

  local function succeeds(command)
    local status, said = P.sh(('(%s) 2>&1'):format(command))
    assert(status == 0, said)
    return said
  end

  setup(function()
    p, root = P.new(1), succeeds 'pwd':gsub('\n', '')
    p:says('key new ' .. p:path 'key', 0)
    p:write('cluster.crt', p:says('key cert ' .. p:path 'key', 0))
    p:start(1, 'n1', ('--cluster %s --key %s --machine examples/kv.lua --machine spec/live/python/box.lua '
      .. '--machine spec/live/python/open.lua'):format(p.line, p:path 'key'))
    succeeds(('make -s wheel WHEEL=@/wheel && cd @ && %s -m venv --without-pip --system-site-packages venv && '
      .. 'venv/bin/python -m pip install -q --no-index wheel/*.whl'):gsub('@', p.dir):format(os.getenv 'PYTHON' or '/usr/bin/python3'))
    p:says('status --wait --timeout 60000 --cluster-key ' .. p:path 'key', 0)
    local token = succeeds(('%s token add app --role write --role box=deploy --role mail=work --to 127.0.0.1:%d --cluster-key %s'
      .. ' 2> /dev/null'):format(p.binary, p.ports[1], p:path 'key')):match '%S+'
    python = ('cd %s && TIDELOCK_TO=127.0.0.1:%d TIDELOCK_TLS_CA=cluster.crt TIDELOCK_TOKEN=%s timeout 300 venv/bin/python -W error ')
      :format(p.dir, p.ports[1], token)
  end)
  teardown(function() p:close() end)

  it('runs the worker of the manual', function()
    local key = ' --cluster-key ' .. p:path 'key'
    p:says('deploy ' .. p:write('mail.lua', succeeds 'cat lua/help/tasks.md':match '```lua\n(.-)```') .. key, 0)
    p:write('worker.py', succeeds 'cat lua/help/clients.md':match '\n## Workers\n.-```python\n(.-)```')
    p:write('order.py', [[
import subprocess, sys, tidelock

worker = subprocess.Popen([sys.executable, 'worker.py'])
try:
    with tidelock.connect() as db:
        db.mail.welcome('ada')
        print(next(result for result in db.mail.sent.live('ada') if result))
finally:
    worker.kill()
    worker.wait()
]])
    assert.equal('sent to ada\n', succeeds(python .. 'order.py'))
  end)

  it('runs the examples of the manual, which print what their comments say', function()
    local count = 0
    for example in succeeds 'cat lua/help/clients.md':match '^(.-)\n## Workers\n':gmatch '\n```python\n(.-\n)```' do
      local expected = {}
      for line in example:gmatch 'print%([^\n]-# ([^\n]*\n)' do expected[#expected + 1] = line end
      p:write('example.py', example)
      assert.equal(table.concat(expected), succeeds(python .. 'example.py'))
      count = count + 1
    end
    assert.equal(2, count)
  end)

  it('runs with the output of `types --python`, with which mypy rejects a misspelt field of a result #long', function()
    p:write('services.py', p:says('types --python --cluster-key ' .. p:path 'key', 0))
    p:write('typed.py', [[
import tidelock
from services import AsyncServices, Services

db = Services(tidelock.connect())
print(db.box.size('abc')['bytes'], next(db.box.size_live('ab'))['bytes'])

async def misspelt() -> None:
    db.box.size('abc')['bites']
    async for size in AsyncServices(tidelock.aio.connect()).box.size_live('ab'):
        size['bits']
]])
    assert.equal('3 2\n', succeeds(python .. 'typed.py'))
    local _, said = P.sh(('cd @ && flock ROOT/build/mypy.lock mypy --strict --cache-dir ROOT/build/mypy --python-executable venv/bin/python '
      .. 'typed.py 2>&1'):gsub('@', p.dir):gsub('ROOT', root))
    assert.matches('typed.py:8: error: [^\n]* has no key "bites".*typed.py:10: error: [^\n]* has no key "bits".*Found 2 errors', said)
  end)

  it('tolerates slow requests and answers, also under uvloop', function()
    succeeds(python .. root .. '/spec/live/python/slow_network.py')
  end)

  it('handles values, threads, tasks, slow consumers and signals', function()
    assert.matches('^%.+\n%-+\nRan %d+ tests in %S+\n\nOK\n$', succeeds(python .. root .. '/spec/live/python/cases.py'))
  end)
end)
