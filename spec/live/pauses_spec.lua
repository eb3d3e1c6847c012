-- A real node bounds the old rows that a snapshot holds (src/replica/state/pause.c), and shows its pauses.
local P = require 'spec.support.processes'
local json = require 'dkjson'

-- A part has 400 rows of 50,000 bytes, which is 19 MiB. Of 512 MiB, 10 parts are 37% and 13 parts 48%.
local SERVICE = [[return { name = 'big', version = 1, state = { rows = 'map' }, commands = {
  fill = function(ctx, part, letter) for i = part * 400, part * 400 + 399 do ctx.db.rows:put(i, letter:rep(50000)) end end } }]]

-- This format would take minutes, so its snapshot outlasts every case.
local FORMAT = [=[return { name = 'slow', version = 1,
  write = function(out, view)
    for mount, name, map in view:maps() do
      for key, value in map:pairs() do
        for _ = 1, 200 do
          for _ = 1, 100000 do end
          out:pack(0)
        end
        out:pack { mount, name, key, value }
      end
    end
  end,
  read = function(inp, ctx)
    while true do
      local more, row = inp:unpack()
      if not more then return true end
      if row ~= 0 then ctx.db[row[1]][row[2]]:put(row[3], row[4]) end
    end
  end }]=]

describe('a node whose rows are rewritten during a snapshot', function()
  local p

  local function status() return json.decode((select(2, p:run 'status --json'))).nodes[1] end

  local function fill(first, last, letter)
    for part = first, last do p:says(('call big.fill %d %s'):format(part, letter), 0) end
  end

  -- Returns the highest nice value among the threads for snapshots, relative to the node's.
  local function snapshot_nice()
    local pid = p.pids[1].pid
    local _, said = P.sh(([[cat /proc/%d/stat /proc/%d/task/*/stat 2> /dev/null | awk 'NR == 1 { own = $19 }
      $2 == "(tidelock-snap)" && $19 - own > most { most = $19 - own } END { print most + 0 }']]):format(pid, pid))
    return tonumber(said)
  end

  local function begin_snapshot(parts)
    fill(1, parts, 'a')
    p:background('snapshot --timeout 10m', 'snapshot')
    p:wait('the snapshot is being written', function() return io.open(p:path 'n1/snapshot.new') end)
  end

  local function assert_given_up()
    p:wait('the default format is published', function() return status().snapshot.index > 0 end)
    assert.matches('the format slow 1 was given up.*40%%', status().snapshot.format_failed)
  end

  before_each(function()
    p = P.new(1)
    p:start(1, 'n1', ('--memory-bytes 512MiB --snapshot-bytes off --machine %s --format %s --cluster %s')
      :format(p:write('big.lua', SERVICE), p:write('slow.lua', FORMAT), p.line))
    p:ready()
  end)
  after_each(function() p:close() end)

  it('keeps a whole old copy within 40% of its memory, at low priority and without a pause', function()
    begin_snapshot(10)
    fill(1, 10, 'b')
    fill(1, 10, 'c')
    assert.same({ 0, 0 }, { status().memory_pauses.count, status().snapshot.index })
    assert.is_true(snapshot_nice() > 0)
  end)

  it('keeps its format above that, while the state and the old rows are within 80%', function()
    begin_snapshot(13)
    fill(1, 7, 'b')
    assert.same({ 0, 0 }, { status().memory_pauses.count, status().snapshot.index })
  end)

  it('pauses above 80%, gives the format up, and says so', function()
    begin_snapshot(13)
    assert.equal(0, snapshot_nice())
    fill(1, 13, 'b')
    assert_given_up()
    local pauses = status().memory_pauses
    assert.is_true(pauses.total_ms >= 2000 and pauses.present_ms == 0, json.encode(pauses))
    p:says('doctor --json', 1, '"code":"memory_pauses"', '"code":"format_failed"')
    local _, metrics = P.sh(('curl -s 127.0.0.1:%d/metrics'):format(p.ports[1]))
    assert.is_true(tonumber(metrics:match '\ntidelock_memory_pause_seconds_total (%S+)') >= 2)
    assert.matches('applied no entries for %d+ ms', p:read 'n1.log')
    local peak_mib = tonumber(select(2, P.sh(('cat /proc/%d/status'):format(p.pids[1].pid))):match 'VmHWM:%s*(%d+)') / 1024
    assert.is_true(peak_mib < 0.8 * 512 + 48 + 19, peak_mib)
  end)

  it('begins a snapshot of low priority again if the state outgrows 40% meanwhile', function()
    begin_snapshot(10)
    fill(11, 13, 'a')
    for _, letter in ipairs { 'b', 'c' } do fill(1, 13, letter) end
    assert.matches('the snapshot begins again at normal priority', p:read 'n1.log', 1, true)
    assert_given_up()
  end)
end)
