-- The world that a script describes, in both modes: latency, users and several clusters; and the options that it may give.
local P = require 'spec.support.processes'

local p
before_each(function() p = P.new(0) end)
after_each(function() p:close() end)

local function run(mode, code)
  local file = p:write('script.lua', "local cluster = require 'tidelock.cluster'\n" .. code)
  return P.sh(('timeout 300 %s run --mode %s %s < /dev/null 2>&1'):format(P.BIN, mode, file))
end

local function gives(mode, code, wanted)
  local status, said = run(mode, code)
  assert.equal(wanted, said)
  assert.equal(0, status)
end

local WHO = [[
local function who(ctx) return (ctx.user or 'nobody'):gsub('^guest|%x+$', 'guest') .. '' end
return { name = 'who', version = 1, commands = { any = { allow = 'guests', run = who }, staff = { allow = { role = 'staff' }, run = who } },
  queries = { member = { allow = 'users', run = who } } }]]

for _, mode in ipairs { 'live', 'sim' } do
  describe('in mode ' .. mode, function()
    it('a script calls as users, guests and tokens', function()
      gives(mode, ('local c = cluster { nodes = 1, machine = %q }\n'):format(p:write('who.lua', WHO)) .. [[
        local function try(who)
          local function said(value, err) return value or err.code end
          print(said(who:call 'who.any'), said(who:call 'who.staff'), said(who:query 'who.member'))
        end
        local ann = c:with { user = 'dev|ann' }
        try(ann)
        try(c:with { user = 'dev|bob', role = 'staff' })
        try(c:with { token = assert(c:call 'tidelock.guest').token })
        assert(c:call('tidelock.tokens', 'reader', require 'tidelock.hash'.sha256 'secret', { ['*'] = 'read' }, 0))
        try(c:with { token = 'secret' })
        try(c:with { token = 'wrong' })
        try(c)
        print((c:with { user = 'dev|ann', session = assert(ann:session()) }:call 'who.any'), assert(ann:live 'who.member'):next(5000).value)]],
        'dev|ann\tDENIED\tdev|ann\ndev|bob\tdev|bob\tdev|bob\nguest\tDENIED\tDENIED\nDENIED\tDENIED\treader\nDENIED\tDENIED\tDENIED\n'
        .. 'nobody\tnobody\tnobody\ndev|ann\tdev|ann\n')
    end)

    it('a script calls as more users than a node has connections for', function()
      local file = p:write('script.lua', [[
        local c = require 'tidelock.cluster' { nodes = 1, machine = arg[1] }
        for i = 1, 80 do assert(assert(c:with { user = 'dev|u' .. i }:query 'who.member') == 'dev|u' .. i) end
        print((c:query 'who.member'))]])
      local command = 'ulimit -n 256; %s run --mode %s %s %s < /dev/null 2>&1' -- end users get a quarter of the descriptors
      assert.same({ 0, 'nobody\n' }, { P.sh(command:format(P.BIN, mode, file, p:write('who.lua', WHO))) })
    end)

    it('options without an effect are noted, but not on standard output', function()
      local file = p:write('script.lua', [[
        local c = require 'tidelock.cluster' { nodes = 1, machine = 'examples/checkout.lua', seed = 5, direct = true }
        c:work('shop.ship', function() end, { log = 'ship.log', on_error = print }):kill()
        if c.to then c:work('shop.ship', { 'true' }, { on_error = print }):kill() end
        print 'done']])
      assert.same({ 0, 'done\n' }, { P.sh(('{ %s run --mode %s %s < /dev/null 2> %s; }'):format(P.BIN, mode, file, p:path 'notes')) })
      local log = 'note: the option log has no effect on a worker that is a function\n'
      assert.equal(mode == 'sim' and "note: the option direct has no effect in mode 'sim'\n" .. log
        or "note: the option seed has no effect in mode 'live'\n" .. log
        .. 'note: the option on_error has no effect on a worker that is a command\n', p:read 'notes')
    end)

    it('a cluster that is still forming does not deny a guest', function()
      gives(mode, ("assert(cluster { machine = %q }:call 'tidelock.guest')"):format(p:write('who.lua', WHO)), '')
    end)

    it('latency between zones delays a commit, also after heal', function()
      gives(mode, [[
        local c = cluster { nodes = 2, machine = 'examples/kv.lua', zones = { 'a', 'b' }, latency = { { 'a', 'b', 30 } } }
        local leader = c:with { node = c:leader() }
        assert(leader:call('kv.set', 'a', 0))
        c:slow { links = 5, from = 'a' }
        c:heal()
        local began = c:time()
        assert(leader:call('kv.set', 'a', 1))
        print(c:time() - began >= 60)]], 'true\n')
    end)
  end)
end

describe('a closed cluster', function()
  it('is freed with its recording and its history', function()
    gives('live', [[
      local closed = setmetatable({}, { __mode = 'v' })
      local function open_and_close()
        local c = cluster { nodes = 1, machine = 'examples/kv.lua' }
        closed[1] = c.recording
        c:close()
      end
      open_and_close()
      collectgarbage()
      collectgarbage()
      print(closed[1] == nil)]], 'true\n')
  end)
end)

describe('on virtual time', function()
  it('only the named links are slow, until heal', function()
    gives('sim', [[
      local c = cluster { machine = 'examples/kv.lua' }
      c:call('kv.set', 'a', 0)
      local id = c:leader().id
      local function is_slow()
        local leader, began = c:with { node = id }, c:time()
        for i = 1, 20 do assert(leader:call('kv.set', 'a', i)) end
        c:heal()
        return (c:time() - began) / 20 > 30
      end
      c:slow(id, { links = 200 }) print(is_slow())
      c:slow { links = 200, from = c:leader() } print(is_slow())
      c:slow { links = 200, from = id, to = id % 3 + 1 } c:sleep(500) print(is_slow())]], 'true\ntrue\nfalse\n')
  end)

  it('several clusters share one clock, and outlive each other', function()
    gives('sim', [[
      local a = cluster { machine = 'examples/kv.lua' }
      a:sleep(5000)
      local b = cluster { machine = 'examples/kv.lua' }
      assert(a:call('kv.set', 'k', 'a') and b:call('kv.set', 'k', 'b'))
      b:wait_leader { not_node = b:leader():kill() }
      print(a:time() - b:time(), (a:query('kv.get', 'k')))
      local before = b:time()
      a:close()
      print(b:time() - before, (b:query('kv.get', 'k')))]], '5000\ta\n0\tb\n')
  end)

  it('a migration is cleaned up as fast as on real nodes', function()
    gives('sim', [[
      local c, calls = cluster { machines = { kv = 'examples/kv.lua' } }, {}
      for i = 1, 500 do calls[i] = { 'kv.set', { 'k' .. i, i } } end
      assert(c:call('tidelock.batch', unpack(calls)))
      assert(c:deploy 'kv=examples/kv_v2.lua')
      print(c:wait_equal() < 100)]], 'true\n')
  end)

  it("wrong options are refused at the script's line", function()
    local cases = { ['c:wait_leader { withn = 1 }'] = 'unknown key withn', ['c:cut(1, 2, { oneway = true })'] = 'there are one_way',
      ['c:slow(1, { from = 2 })'] = 'unknown key from', ['c:with {}:session { tll = 1 }'] = 'unknown key tll',
      ['c:slow { links = 9, to = "mars" }'] = 'no link leads', ['c:slow { from = 1 }'] = 'number of ms', ['c:zone "mars"'] = 'no node is in',
      ['c:with { user = "ann" }'] = 'dev|ann', ['c:with { role = "staff" }'] = 'for a user',
      ['cluster { machine = "x", latency = { { 1, 4, 5 } } }'] = 'no link leads', ['cluster { machine = "x", latency = 5 }'] = 'lists two',
      ['cluster { machine = "x", flags = { { "--zone" } } }'] = 'for all nodes', ['cluster { machine = "x", machines = {} }'] = 'either' }
    local code = "local c = cluster { machine = 'examples/kv.lua' }\n"
    for call, text in pairs(cases) do
      code = code .. ('do local ok, why = pcall(function() %s end) '):format(call)
        .. ('assert(not ok and why:find "script.lua:%%d+: " and why:find(%q, 1, true), why) end\n'):format(text)
    end
    gives('sim', code, '')
  end)
end)
