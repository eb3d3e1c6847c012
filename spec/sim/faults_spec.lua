-- The table of faults and controls (tools/cluster/faults.lua) is complete, and the faults of disks and of one direction work.
local P = require 'spec.support.processes'
local rows = require 'tools.cluster.faults'.rows

local p
before_each(function() p = P.new(0) end)
after_each(function() p:close() end)

local function script(code)
  return p:write('talk.lua', [[local c = require 'tidelock.cluster' { machines = { kv = 'examples/kv.lua' } }
    local function refused(text, method, ...)
      local ok, why = pcall(c[method], c, ...)
      assert(not ok and why:find(text, 1, true), method .. ': ' .. tostring(why))
    end
  ]] .. code)
end

local function passes(code) p:says('sim --seeds 1..5 ' .. script(code), 0) end

local function set_of(text, pattern)
  local set = {}
  for word in text:gmatch(pattern) do set[word] = true end
  return set
end

local function column(name)
  local words = {}
  for _, row in ipairs(rows) do words[#words + 1] = row[name] end
  return set_of(table.concat(words, ' '), '%S+')
end

local function source(path) return select(2, P.sh('cat ' .. path)) end

describe('the table of faults', function()
  it('has a verb of the lab, a method and a mark in each row, or a reason', function()
    for i, row in ipairs(rows) do
      for _, name in ipairs { 'lab', 'method', 'mark' } do
        local has_value, has_reason = not not row[name], not not row['no_' .. name]
        assert(has_value ~= has_reason, ('row %d needs either %s or no_%s'):format(i, name, name))
      end
    end
  end)

  it('has exactly the verbs of the lab', function()
    local verbs = p:says('sim ' .. p:write('unknown.txt', 'nonsense\n'), 78):match 'the verbs are: ([^\n]*)'
    assert.same(set_of(verbs, '[%a-]+'), column 'lab')
  end)

  it('has the methods of a cluster, among them all of the faults in the manual', function()
    local methods, manual = column 'method', source 'lua/help/scripts.md':match '### Faults(.-)### Administration'
    for name in manual:gmatch '`c:([%w_]+)' do assert(methods[name], name .. ' has no row') end
    for name in pairs(column 'undo') do assert(methods[name], name .. ' has no row') end
    local checks = {}
    for name in pairs(methods) do checks[#checks + 1] = ('assert(c.%s, %q)'):format(name, name) end
    p:says('run --mode sim ' .. script(table.concat(checks, '\n')), 0)
  end)
end)

describe('a script', function()
  local WRITE = [[
    local leader = c:leader()
    assert(c:call('kv.set', 'x', 1))
    c:wait_equal()
    local unsynced = {}
    c.recording:follow(function(line) if line.kind == 'unsynced' then unsynced[line.node] = line.first end end)
    for id = 1, 3 do c:hold_disk(id) end
    local write = c:go(function() return c:with { node = leader, timeout = 3000 }:call('kv.set', 'x', 2) end)
    c:sleep(200)
    local status = leader:status()
    assert(status.last > status.commit)
    for id = 1, 3 do assert(unsynced[id] == status.commit + 1) end
  ]]

  it('holds disks, and releases them', function()
    passes(WRITE .. [[
      refused('held already', 'hold_disk', 1)
      for id = 1, 3 do c:release_disk(id) end
      assert(write:wait())
      c:wait_equal()
      for id = 1, 3 do assert(unsynced[id] == 0) end]])
  end)

  it('names the held disk that keeps a node from stopping', function()
    p:says('sim ' .. script [[
      c:wait_equal()
      c:hold_disk(1)
      refused('held until c:release_disk', 'stop', 1)]], 0)
  end)

  for keep, value in pairs { [false] = 1, [true] = 2 } do
    it(('crashes nodes that %s their unsynced writes'):format(keep and 'keep' or 'lose'), function()
      passes(WRITE .. ([[
        for id = 1, 3 do c:crash(id, { keep = %s }) end
        assert(not write:wait())
        refused('down already', 'crash', 1)
        for id = 1, 3 do c:release_disk(id) c:start(id) end
        assert(c:query('kv.get', 'x') == %d)
        c:check_history()]]):format(keep, value))
    end)
  end

  local WIPE = [[
    assert(c:call('kv.set', 'x', 1))
    c:wait_equal()
    refused('stop or kill it first', 'wipe', 3)
    c:kill(3) c:wipe(3) c:start(3)
    c:wait('the refusal', 60000, function() return not c:node(3):alive() end)
    assert(c:query('kv.get', 'x') == 1)
  ]]

  it('wipes a disk, whose node is then refused', function() passes(WIPE) end)

  local REJOIN = [[
    assert(c:call('kv.set', 'x', 1))
    local function change(what) assert(c:change_members(what, { timeout = 60000 })) end
    for id = 1, 3 do
      c:wait_equal()
      if id ~= 2 then c:stop(id) end
      change { remove = id }
      c:wait('its exit', 60000, function() return not c:node(id):alive() end)
      c:wait_equal()
      c:wipe(id)
      change { add = id }
      c:start(id)
      change { promote = id }
    end
    c:kill(1) c:start(1)
    c:wait_equal()
    assert(#c:members() == 3 and c:query('kv.get', 'x') == 1)
  ]]

  it('lets a wiped node join once it is removed and invited', function() passes(REJOIN) end)
  it('lets a wiped node join on real processes', function() p:says('run ' .. script(REJOIN), 0) end)

  it('wipes all disks, and gets an empty cluster', function()
    passes [[
      assert(c:call('kv.set', 'x', 1))
      for id = 1, 3 do c:kill(id) c:wipe(id) end
      for id = 1, 3 do c:start(id) end
      assert(c:query('kv.get', 'x') == nil)
      assert(c:call('kv.set', 'x', 2))]]
  end)

  it('cuts one direction', function()
    passes [[
      local cut
      c.recording:follow(function(line) cut = line.kind == 'links' and line.cut or cut end)
      c:cut('*->1')
      c:reconnect('3->1')
      assert(#cut == 1 and cut[1][1] == 2 and cut[1][2] == 1)
      refused('2=>1', 'cut', '2=>1')
      refused('takes no further argument', 'cut', '2->1', { one_way = true })
      refused('takes no further argument', 'cut', '2-1', nil, { one_way = true })
      c:reconnect(1, 2)
      assert(#cut == 0)]]
  end)

  it('removes each mark when its fault ends', function()
    passes [[
      local marks
      c.recording:follow(function(line) marks = line.kind == 'marks' and line.marks or marks end)
      c:slow(1, { disk = 50, links = 20 }) c:lose(0.1) c:fill_disk(2) c:skew(3, 5) c:skew(3, -5) c:hold_disk(3)
      assert(#marks == 9)
      c:heal()
      assert(#marks == 2)
      c:skew(3, 0) c:release_disk(3)
      assert(#marks == 0)]]
  end)

  it('on real processes wipes a disk, refuses to hold one, and records a cause before its effect', function()
    p:says('run ' .. script([[
      refused('needs virtual time', 'hold_disk', 1)
      refused('needs virtual time', 'crash', 1)
      c:cut('2->1') c:reconnect('2->1')
      c:wait_equal()
      local old, sys, order = c:leader(), require 'tidelock.sys', {}
      c.recording:follow(function(line) order[#order + 1] = line.what == 'kill' and 'kill' or line.role == 'leader' and 'leader' or nil end)
      local wait = sys.wait
      function sys.wait(...) -- as on a busy machine, the script continues only after the failover
        sys.wait = wait
        local other = require 'tidelock.client'.new(c:node(old.id % 3 + 1):address(), { timeout = 60000 })
        other:call('kv.set', 'x', 0)
        return wait(...)
      end
      order = {}
      old:kill()
      c:wait('the new leader', 60000, function() return order[2] end)
      assert(order[1] == 'kill')
      old:start()
    ]] .. WIPE), 0)
  end)

  for _, talk in ipairs { 'oneway', 'power', 'restriction' } do
    it('gives the talk ' .. talk, function() p:says(('sim --seeds 1..5 spec/sim/talks/%s.lua'):format(talk), 0) end)
  end
end)

describe('c:members', function()
  it('says who votes, also of a node that is down', function()
    passes [[
      assert(c:members()[3].voter)
      c:wait_equal()
      assert(c:change_members({ demote = 3 }, { force = true }))
      c:wait_equal()
      c:kill(2)
      local members = c:members()
      assert(members[2].voter == true and members[3].voter == false and members[3].role == 'follower')]]
  end)
end)
