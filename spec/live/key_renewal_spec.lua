-- A node runs for years on a key that it can read only once. libfaketime moves the clocks of the nodes and of their client.
-- Needs: tools
local P = require 'spec.support.processes'

local YEAR_DAYS = 365

describe('a cluster that runs for years', function()
  local p
  before_each(function() p = P.new(2) end)
  after_each(function() p:close() end)

  local function set_clock(days) os.rename(p:write('next', ('+%dd\n'):format(days)), p:path 'clock') end

  -- Returns the start of a command that runs with the clock of set_clock.
  local function with_clock()
    local library = assert(select(2, P.sh 'ls /usr/lib/*/faketime/libfaketimeMT.so.1'):match '^/%S+')
    return ('env LD_PRELOAD=%s FAKETIME_TIMESTAMP_FILE=%s FAKETIME_NO_CACHE=1 FAKETIME_DONT_FAKE_MONOTONIC=1 ')
      :format(library, p:path 'clock')
  end

  -- give: makes the key appear at a path; take: is called with that path once the nodes run
  local function run_for_years(give, take)
    local faked = with_clock()
    local with_key = ' --cluster-key ' .. p:path 'key'
    p:says('key new ' .. p:path 'key', 0)
    p:write('crt', p:says('key cert ' .. p:path 'key', 0))
    set_clock(0)
    local function start(id, words)
      give(p:path('key' .. id))
      p.binary = faked .. P.BIN
      p:start(id, 'n' .. id, ('--key %s %s'):format(p:path('key' .. id), words))
      p.binary = P.BIN
    end
    start(1, '--machine examples/kv.lua --cluster ' .. p.line:match '^[^,]+')
    p:says('status --wait --timeout 60000 --to 127.0.0.1:' .. p.ports[1] .. with_key, 0)
    p:says('token add anonymous --role write' .. with_key, 0)
    p:says('members add 2=127.0.0.1:' .. p.ports[2] .. with_key, 0)
    start(2, '--join 127.0.0.1:' .. p.ports[1]) -- it needs the key to ask for admission, and again to serve
    p:says('status --wait --up 1,2 --timeout 60000' .. with_key, 0)
    for id = 1, 2 do take(p:path('key' .. id)) end
    for _, days in ipairs { 2, 3 * YEAR_DAYS } do
      set_clock(days)
      for id = 1, 2 do -- unlike a client with the key, curl checks the dates of a certificate
        local status, said = P.sh(("%scurl -fsS -m 30 --cacert %s -H 'Content-Type: application/json' -d '[\"day\", %d]' "
          .. 'https://127.0.0.1:%d/v1/kv/set 2>&1'):format(faked, p:path 'crt', days, p.ports[id]))
        assert.equal(0, status, said)
      end
      p:says('query kv.get day' .. with_key, 0, tostring(days))
    end
    for id = 2, 1, -1 do
      p:stop(id)
      assert.equal('0\n', p:read(('n%d.ended'):format(id)))
    end
  end

  it('serves TLS clients after three years, with a key from a named pipe', function()
    run_for_years(function(path)
      P.sh(("mkfifo -m 600 %s; timeout 60 sh -c 'cat %s > %s' > /dev/null 2>&1 & true"):format(path, p:path 'key', path))
    end, function() end)
  end)

  it('serves TLS clients after three years, with a removed key file', function()
    run_for_years(function(path) P.sh(('cp %s %s'):format(p:path 'key', path)) end, function(path) assert(os.remove(path)) end)
  end)

  it('shows a certificate that was renewed on disk to the first client after a long idle time', function()
    local crt, key = p:path 'own.crt', p:path 'own.key'
    local function issue(days)
      local status, said = P.sh(('openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout %s -out %s '
        .. '-subj /CN=a -addext subjectAltName=IP:127.0.0.1 -days %d 2>&1'):format(key, crt, days))
      assert.equal(0, status, said)
    end
    local function get_ready()
      return P.sh(('%scurl -fsS -m 30 --cacert %s https://127.0.0.1:%d/readyz 2>&1'):format(with_clock(), crt, p.ports[1]))
    end
    issue(90)
    set_clock(0)
    p.binary = with_clock() .. P.BIN
    p:start(1, 'n1', ('--machine examples/kv.lua --cluster %s --tls-cert %s --tls-key %s'):format(p.line:match '^[^,]+', crt, key))
    p.binary = P.BIN
    p:wait('the node', function() return get_ready() == 0 end)
    issue(180)
    set_clock(100)
    local status, said = get_ready()
    assert.equal(0, status, said)
  end)
end)
