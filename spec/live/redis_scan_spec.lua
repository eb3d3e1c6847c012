-- SCAN where a page of `list`, which has the values too, exceeds a limit, and beside other scans. redis_reference_spec.lua compares
-- SCAN with Redis.
local P = require 'spec.support.processes'

describe('SCAN over large values', function()
  local p, keys

  local function cli(words) return (select(2, P.sh(('timeout 60 redis-cli -p %d %s 2>&1'):format(p.ports[1], words)))) end

  -- Returns the keys of a whole scan, and the size of its largest page.
  local function scan(count)
    local cursor, found, largest = '0', {}, 0
    for _ = 1, 200 do
      local before, said = #found, cli(('--csv SCAN %s COUNT %d'):format(cursor, count))
      cursor = assert(said:match '^"(%d+)"', said)
      for key in said:gmatch ',"(.-)"' do found[#found + 1] = key end
      largest = math.max(largest, #found - before)
      if cursor == '0' then return found, largest end
    end
    error 'the scan does not end'
  end

  setup(function()
    p, keys = P.new(1), { '' }
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
    local commands = { 'SET "" x' }
    for n = 101, 200 do
      keys[#keys + 1] = 'k' .. n
      commands[#commands + 1] = ('SET k%d %s'):format(n, ('x'):rep(n > 105 and n <= 115 and 300000 or 1))
    end
    assert.equal(('OK\n'):rep(#keys), cli('< ' .. p:write('commands', table.concat(commands, '\n') .. '\n')))
  end)
  before_each(function()
    p:says('limits answer_bytes 8388608', 0)
    p:says('limits budget 10000000', 0)
  end)
  teardown(function() p:close() end)

  it('finds each key once, whether the first page is too large or a later one', function()
    p:says('limits answer_bytes 1000000', 0)
    assert.same({ keys, 5 }, { scan(5) })
    local found, largest = scan(1000)
    assert.same(keys, found)
    assert(largest > 10, 'pages stay small after the large values')
  end)

  it('finds each key if a page exceeds the budget', function()
    p:says('limits budget 100000', 0)
    assert.matches('the budget of instructions is spent', cli 'kv.list')
    assert.same(keys, (scan(1000)))
  end)

  it('fails if a single value is too large', function()
    p:says('limits answer_bytes 100000', 0)
    assert.error_matches(function() scan(1000) end, 'an answer of more than 100000 bytes')
  end)
end)

describe('a long SCAN', function()
  local SLOTS = 1024
  local p

  -- Sends requests on one connection, and returns the cursor of the last reply, and its first key.
  local function send(requests)
    local _, said = P.sh(('timeout 100 redis-cli -p %d --csv < %s 2>&1'):format(p.ports[1], p:write('requests', requests)))
    local cursor, key = ('\n' .. said):match '\n"(%d+)",?"?(%w*)[^\n]*\n$'
    return assert(cursor, said), key
  end

  -- Checks the key of the next page, and returns the cursor after it.
  local function continues(cursor, expected)
    local next_cursor, key = send(('SCAN %s COUNT 1\n'):format(cursor))
    assert.equal(expected, key)
    return next_cursor
  end

  local function abandon(count) send(('SCAN 0 MATCH b* COUNT 1\n'):rep(count)) end

  before_each(function()
    p = P.new(1)
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
    assert.same({ 0, 'OK\n' }, { P.sh(('redis-cli -p %d MSET a1 x a2 x a3 x a4 x b1 x'):format(p.ports[1])) })
  end)
  after_each(function() p:close() end)

  it('restarts only if as many scans as there are slots were left unfinished since its last page', function()
    local cursor = continues('0', 'a1')
    abandon(SLOTS - 1)
    cursor = continues(cursor, 'a2')
    abandon(SLOTS - 1)
    cursor = continues(cursor, 'a3')
    abandon(SLOTS)
    continues(cursor, 'a1')
  end)

  it('is not restarted by scans that have finished', function()
    local cursor = continues('0', 'a1')
    abandon(SLOTS - 2)
    for _ = 1, 3 do
      local short = send 'SCAN 0 MATCH b* COUNT 1\n'
      assert.equal('0', (send(('SCAN %s MATCH b*\n'):format(short))))
    end
    abandon(1)
    assert.equal('0', (send 'SCAN 0 MATCH b*\n')) -- a scan of one page needs no slot
    continues(cursor, 'a2')
  end)
end)
