-- Values that are hard for a client: very large ones, and those that JSON cannot hold.
-- Needs: node
local P = require 'spec.support.processes'

local p
before_each(function() p = P.new(0) end)
after_each(function() p:close() end)

it('the Lua client parses an answer in linear time, wherever it is cut', function()
  p:says('run ' .. p:write('pieces.lua', [[
    local client, wire = require 'tidelock.client', require 'tidelock.wire'
    local response, parsed = wire.response, 0
    function wire.response(bytes)
      parsed = parsed + #bytes
      return response(bytes)
    end
    local forms = { '\192', '\202\0\0\0\0', '\221\0\0\0\1\1', '\222\0\1\161a\1', '\223\0\0\0\1\161a\1' }
    for _, value in ipairs { true, false, 0.5, {}, { a = { 1 } } } do forms[#forms + 1] = wire.pack(value) end
    for _, size in ipairs { 1, 100, 200, 300, 70000, 2 ^ 40 } do
      for _, value in ipairs { size, -size, ('a'):rep(size % 2 ^ 20), ('\255'):rep(size % 2 ^ 20) } do forms[#forms + 1] = wire.pack(value) end
    end
    local value = '\220\0' .. string.char(#forms) .. table.concat(forms)
    local stream = '\148\1\1\192' .. value .. '\148\1\2\192' .. value
    for _, size in ipairs { 1000, 7, 3, 1 } do
      local db, at, pauses = client.new '127.0.0.1:1', 1, false
      db.input = ''
      function db.await()
        pauses = not pauses
        if pauses then return nil, 'timeout' end
        assert(at <= #stream, 'it reads beyond the end')
        at = at + size
        return stream:sub(at - size, at - 1)
      end
      parsed = 0
      for id = 1, 2 do
        repeat
          local got, why, answer = db:receive(id, math.huge)
          assert(answer == value or why == 'timeout', why)
          assert(parsed < 2 * #stream, 'it parses the same bytes repeatedly')
        until got
      end
    end
    print 'all read']]), 0, 'all read')
end)

it('the JavaScript client refuses values that it could only send as {}', function()
  P.sh(('cp src/web/client/*.js %s'):format(p.dir))
  local status, said = P.sh(('node %s 2>&1'):format(p:write('try.js', [[
    import { encode } from './values.js'
    const lost = [new Blob(['a']), new URLSearchParams('a=1'), new Error('a'), /a/, new WeakMap()]
    const kept = [{}, [], null, Object.create(null), new (class Options {})(), new Date(), new Map(), new Uint8Array(), Object(1), Object('')]
    for (const value of lost) try { encode({ value }) } catch (error) { console.log(error.code, error.message) }
    encode(kept)]])))
  assert.equal(0, status, said)
  assert.equal('Blob URLSearchParams Error RegExp WeakMap ', (said:gsub('BAD_ARGS .-of type (%w+) has no JSON form.-\n', '%1 ')))
end)

it('the JavaScript client writes and refuses the same values with and without its replacer', function()
  assert.same({ 0, '' }, { P.sh 'node spec/live/clients/values.mjs 2>&1' })
end)

describe('the Lua client', function()
  local function runs(script)
    p:close()
    p = P.new(1)
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
    p:says('run ' .. p:write('script.lua', "local db = require 'tidelock.client'.new(nil, { timeout = 60000 })\n" .. script), 0)
  end

  it('fails with a timeout that a node would not wait for', function()
    runs [[
      db.timeout = 3600000
      assert(select(2, db:query('kv.get', 'a')).code == 'BAD_REQUEST')]]
  end)

  it('reads what has arrived for a stream, with a timeout of 0', function()
    runs [[
      local live = assert(db:live('kv.get', 'a'))
      assert(live:next())
      db:call('kv.set', 'a', 1)
      assert(require 'tidelock.transport'.poll({ live.client.socket }, 60))
      assert(assert(live:next(0)).value == 1)
      assert(select(2, live:next(0)).code == 'TIMEOUT')]]
  end)

  it('returns the first answer of a stream that was closed before it was read', function()
    runs [[
      db:call('kv.set', 'a', 1)
      local live = assert(db:live('kv.get', 'a'))
      live:close()
      assert(assert(live:next()).value == 1)
      live.heard_at = math.huge -- however slow this machine is, no check of the node is due
      assert(select(2, live:next(0)).code == 'TIMEOUT')]]
  end)
end)
