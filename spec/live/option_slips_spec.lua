-- Slips with every option in the tables of the three clients and the test host: absent, false, empty, another type, another unit, and a
-- misspelt name. The programs in slips/ make them. Each must be an error, or have a reason here.
-- Needs: python node npm
local P = require 'spec.support.processes'
local npm = require 'spec.support.npm'

-- Patterns of "LANGUAGE FUNCTION OPTION KIND SLIP".
local REASONS = {
  [' absent$'] = 'an option has a default',
  ['None None$'] = 'None is the default',
  [' bool%l* false$'] = 'it is a value of the option',
  [' data any [fet]%l+$'] = 'any value is data',
  ['^lua .* false$'] = '`condition and value` leaves an option out',
  [' prefix %S+ empty$'] = 'every key has the empty prefix',
  [' message string empty$'] = 'an error need not have a message',
  ['^[jp]%l+ call traceparent %S+ empty$'] = 'W3C Trace Context asks that an invalid value is ignored',
  ['^js watch from %S+ empty$'] = 'the node refuses it later, to onError',
  ['^js whileHolding field %S+ empty$'] = 'it is refused later, when the result has no such field',
  ['^python watch after %S+ empty$'] = 'the node refuses it later, when the stream is read',
  [' timeout %S+ unit$'] = 'both 5 ms and 5,000 s are valid timeouts',
  ['^js connect ttl ms unit$'] = 'the node refuses it with the first command',
  [' session_ttl seconds unit$'] = '5,000 s are a valid ttl',
}

describe('a slip in an option', function()
  local p, env

  local function succeeds(command)
    local status, said = P.sh(('(%s) 2>&1'):format(command))
    assert(status == 0, said)
    return said
  end
  local function lua(source) return succeeds(('%s %s run %s'):format(env, p.binary, p:write('slip.lua', source))) end
  local function node(file) return succeeds(('%s node %s %s'):format(env, file, p:path 'client.mjs')) end

  lazy_setup(function()
    p = P.new(1)
    env = ('TIDELOCK_TO=127.0.0.1:%d timeout 300 env'):format(p.ports[1])
    succeeds(('cp build/src/web/client.js %s/client.mjs && ln -s %s/node_modules %s'):format(p.dir, npm(), p.dir))
    p:start(1, 'n1', '--machine spec/live/python/box.lua --cluster ' .. p.line)
    p:ready()
  end)
  lazy_teardown(function() p:close() end)

  it('is an error, or has a reason', function()
    local unexplained, unused = {}, {}
    for pattern in pairs(REASONS) do unused[pattern] = true end
    for language, said in pairs {
      lua = succeeds(('%s %s run spec/live/slips/options.lua'):format(env, p.binary)),
      js = node 'spec/live/slips/options.mjs',
      python = succeeds(env .. ' PYTHONPATH=src/package/python /usr/bin/python3 -B spec/live/slips/options.py'),
    } do
      assert.matches('\tname\ttold\n', said)
      for line, verdict in said:gmatch '([^\n]+)\t(%l+)\n' do -- other lines are from standard error
        local slip = language .. ' ' .. line:gsub('\t', ' ')
        local is_fine = verdict == 'told' and not slip:find ' absent$' -- a call that always fails would show nothing
        for pattern in pairs(verdict == 'silent' and REASONS or {}) do
          if slip:find(pattern) then is_fine, unused[pattern] = true, nil end
        end
        if not is_fine then unexplained[#unexplained + 1] = slip .. ' ' .. verdict end
      end
    end
    assert.equal('', table.concat(unexplained, '\n'))
    assert.same({}, unused)
  end)

  it('is raised in Lua at the line that has it', function()
    assert.matches('slip.lua:2: client:watch: unknown key after; there are from, prefix\n$', lua [[local c = require 'tidelock.client'.new()
      print(select(2, pcall(function() c:watch('box', { after = '1' }) end)))]])
  end)

  it('is a warning in Lua if an invariant returns nil and a reason', function()
    assert.equal('tidelock: warning: h:always: the function returned nil and "too many", which passes; return false to fail the test\n', lua [[
      local h = require 'tidelock.test'.host 'spec/live/python/box.lua':always(function() return nil, 'too many' end)
      for _ = 1, 2 do assert(h:call('large', 1)) end]])
  end)

  it('is refused in Lua if the options stand in place of the addresses', function()
    assert.matches('the addresses come first', lua [[print(pcall(require 'tidelock.client'.new, { timeout = 1000 }))]])
  end)

  it('is none in JavaScript if a live query omits its arguments', function()
    assert.equal('null\nBAD_ARGS\n', node(p:write('slip.mjs', [[
      import { connect } from './client.mjs'
      const db = connect(undefined, { timeout: 60_000 })
      console.log(await new Promise(resolve => db.box.echo.live(resolve)))
      console.log(await new Promise(resolve => db.box.size.live(() => {}, error => resolve(error.code))))
      await db.close()]])))
  end)

  it('is refused in a script on virtual time', function()
    assert.equal('cut: one_way must be a boolean\n', succeeds(('%s run --mode sim --seed 1 %s'):format(p.binary,
      p:write('script.lua', [[local c = require 'tidelock.cluster' { machine = 'examples/kv.lua' }
        print((select(2, pcall(c.cut, c, 1, 2, { one_way = 'no' }))))
        assert(c:session { keep = false })
        assert(c:watch('kv', { node = 3 }))]]))))
  end)

  it('rejects a call in JavaScript, as an empty TIDELOCK_TO refuses a client', function()
    assert.equal('call: unknown key dryRun; there are timeout, read, traceparent\ncall: timeout must be a positive number of ms\n'
      .. 'TIDELOCK_TO is empty; set it to the addresses of the nodes, or unset it\nBAD_ARGS\n', node(p:write('slip.mjs', [[
      import { connect } from './client.mjs'
      const db = connect(undefined, { timeout: 60_000 })
      await db.call('box.echo', [1], { dryRun: true }).catch(error => console.error(error.message))
      await db.request('box.echo', [1], { timeout: '5000' }).catch(error => console.error(error.message))
      process.env.TIDELOCK_TO = ''
      try { connect() } catch (error) { console.error(error.message) }
      await db.box.echo(Promise.resolve(1)).catch(error => console.error(error.code))
      await db.close()]])))
  end)
end)
