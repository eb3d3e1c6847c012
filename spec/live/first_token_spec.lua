-- The first admin token: a node prints it when the cluster forms, at a person's terminal alone.
-- Needs: python
local P = require 'spec.support.processes'
local compiler = require 'spec.support.compiler'

local p, key

local function setup_nodes(count)
  p = P.new(count)
  p:says('key new ' .. p:path 'key', 0)
  key = ' --cluster-key ' .. p:path 'key'
end

local function start(id, words) p:start(id, 'n' .. id, ('--machine examples/kv.lua --key %s %s'):format(p:path 'key', words or '')) end

-- Starts a node at a terminal of its own, whose file `screen` has what a person sees there since this start.
local function start_at_terminal(id, words, before)
  local plain = p.binary
  p:write('screen' .. id, '') -- there before anybody reads it
  p.binary = ('%s/usr/bin/python3 spec/live/clients/terminal.py %s %s'):format(before or '', p:path('screen' .. id), plain)
  start(id, words)
  p.binary = plain
end

local function screen(id) return p:read('screen' .. id) end

-- Waits for a text at a terminal.
local function shows(id, text)
  p:wait(('%q at the terminal of node %d'):format(text, id), function() return screen(id):find(text, 1, true) end)
end

describe('the first admin token', function()
  after_each(function() p:close() end)

  it('is shown at one terminal, once, also if a node dies while the cluster forms', function()
    if not P.has_terminals() then return pending 'no pseudo-terminal can be made here' end
    setup_nodes(3)
    start(1, '--cluster ' .. p.line) -- at a terminal it might lead, and have its token stored, before it is killed
    for id = 2, 3 do start_at_terminal(id, '--cluster ' .. p.line) end
    for id = 2, 3 do shows(id, 'configuration 1 is in force') end -- one that has not formed would wait for node 1
    p:stop(1, 'KILL')
    local secret, at
    p:wait('the token', function()
      for id = 2, 3 do
        secret = screen(id):match 'tidelock_%x+\r\n'
        if secret then at = id return true end
      end
    end)
    shows(5 - at, 'there is an admin token already, first-admin: only the terminal where it was made shows it')
    start_at_terminal(1, '--cluster ' .. p.line)
    p:says('status --wait --timeout 60000' .. key, 0)
    local all, count = screen(1) .. screen(2) .. screen(3), 0
    for _ in all:gmatch 'tidelock_%x%x%x%x' do count = count + 1 end
    assert.equal(1, count, all)

    p:write('token', secret)
    p:write('crt', (select(2, p:run('key cert ' .. p:path 'key'))))
    local with = (' --token-file %s --tls-ca %s'):format(p:path 'token', p:path 'crt')
    assert.truthy(p:says('token list' .. with, 0):find '^first%-admin +admin\n$')
    assert.is_nil(p:says('status --json' .. with, 0):find(secret:match '%S+', 1, true))
    assert.equal(1, (P.sh(('grep -raqF -e %s %s'):format(secret:match '%S+', p.dir .. '/n?.log ' .. p.dir .. '/n?'))))

    p:says('token revoke first-admin' .. with, 0)
    p:says('token list' .. with, 7, 'this token is not known here')
    p:stop(at)
    start_at_terminal(at)
    shows(at, 'clients need a token, and there is none yet')
    assert.is_nil(screen(at):find 'tidelock_%x%x%x%x')
  end)

  it('is shown by a follower that applies it only after the leader has listed it', function()
    if not P.has_terminals() then return pending 'no pseudo-terminal can be made here' end
    setup_nodes(3)
    compiler.library(p:path 'sleeping.so', 'spec/support/sleeping_machine.c')
    for id = 1, 2 do start(id, '--cluster ' .. p.line) end
    start_at_terminal(3, '--election 60000 --cluster ' .. p.line, -- so it hardly ever leads
      ('LD_PRELOAD=%s SLEEPS=%s '):format(p:path 'sleeping.so', p:write('sleeps', '')))
    local list = ('token list --to 127.0.0.1:%d%s'):format(p.ports[3], key)
    for _ = 1, 2 do -- the second list passes through the node behind the node's own
      p:wait('the cluster has the token', function()
        return screen(3):find 'this node leads' or select(2, p:run(list)):find 'first%-admin'
      end)
    end
    assert.is_nil(screen(3):find 'tidelock_%x%x%x%x')
    os.remove(p:path 'sleeps')
    shows(3, 'The first admin token of this cluster')
  end)

  it('goes on in a cluster that is restored, which shows no other', function()
    if not P.has_terminals() then return pending 'no pseudo-terminal can be made here' end
    setup_nodes(1)
    start_at_terminal(1, '--cluster ' .. p.line)
    shows(1, 'The first admin token of this cluster')
    shows(1, 'tidelock key cert ' .. p:path 'key' .. ' > cluster.crt')
    p:says('backup ' .. p:path 'file' .. key, 0)
    p:stop(1)
    P.sh('rm -r ' .. p:path 'n1')
    p:says(('restore %s --data %s --keep-tokens'):format(p:path 'file', p:path 'n1'), 0)
    start_at_terminal(1, '--cluster ' .. p.line)
    shows(1, 'there is an admin token already, first-admin')
    assert.is_nil(screen(1):find 'tidelock_%x%x%x%x')
    p:says('token list' .. key, 0, 'first-admin')
  end)

  it('is made by the command that the log names, where no person reads along', function()
    setup_nodes(1)
    start(1, '--cluster ' .. p.line)
    local how
    p:wait('the command', function() how = p:read('n1.log'):match 'there is none yet: tidelock (.-) makes the first one' return how end)
    p:says(how:gsub('NAME', 'anna'), 0, 'tidelock_')
    p:stop(1)
    p:write('n1.log', '')
    p:start(1, 'n1', '--key ' .. p:path 'key')
    p:says('token list' .. key, 0, 'anna')
    assert.is_nil(p:read('n1.log'):find('token', 1, true))
  end)

  it("is not shown at a container's terminal, which the container's log keeps", function()
    if not P.has_terminals() then return pending 'no pseudo-terminal can be made here' end
    if P.sh('unshare -rp --fork true 2> /dev/null') ~= 0 then return pending('no process namespace may be made here') end
    setup_nodes(1)
    start_at_terminal(1, '--cluster ' .. p.line, 'unshare -rp --fork --kill-child ')
    shows(1, 'clients need a token, and there is none yet')
    p:says('token list' .. key, 0, 'there are no tokens yet')
  end)
end)
