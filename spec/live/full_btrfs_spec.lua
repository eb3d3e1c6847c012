-- Real nodes on a btrfs volume that another program fills. spec/sim/replica_full_spec.lua has the same without root.
-- Needs: btrfs
local P = require 'spec.support.processes'

describe('a node', function()
  it('keeps a ballast only on a copy-on-write file system', function()
    local p = P.new(1)
    finally(function() p:close() end)
    local kind = select(2, P.sh('stat -f -c %T ' .. p.dir))
    if kind:find 'btrfs' or kind:find 'zfs' then return pending 'the temporary directory is on one' end
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
    p:says('call kv.set colour teal', 0)
    assert.not_equal(0, (P.sh('test -e ' .. p:path 'n1/log-ballast')))
  end)
end)

describe('three nodes on a full #btrfs volume #long', function()
  local p, holder, volume

  local function start(id) p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. p.line) end

  -- Mounts an image in a mount namespace that ends with `holder`, and starts the nodes on it. -> false if that cannot be done here
  local function start_on_btrfs()
    p = P.new(3)
    p.times = '--heartbeat 100 --election 1000' -- a full btrfs answers slowly
    holder = io.popen(([[cd %s && exec > /dev/null 2>&1 && mkdir mnt && truncate -s 512M image && mkfs.btrfs -q image &&
      unshare -m sh -c 'mount -o loop,compress image mnt && echo $$ > holder && read line'; touch refused]]):format(p.dir), 'w')
    p:wait('the mount ends', function() return P.sh(('cd %s && test -s holder -o -e refused'):format(p.dir)) == 0 end)
    if P.sh('test -s ' .. p:path 'holder') ~= 0 then return false end
    volume = ('/proc/%d/root%s'):format(p:read 'holder', p:path 'mnt')
    for id = 1, 3 do
      assert.equal(0, (P.sh(('mkdir %s/n%d && ln -s %s/n%d %s'):format(volume, id, volume, id, p.dir))))
      start(id)
    end
    p:ready()
    p:says('call kv.set colour teal', 0)
    local count_complete = ('find %s/ -name log-ballast -size 8192k | wc -l'):format(volume)
    p:wait('the ballast is complete', function() return tonumber((select(2, P.sh(count_complete)))) == 3 end)
    return true
  end

  local function fill()
    P.sh(('for size in 1M 4k 4k; do dd if=/dev/urandom of=%s/other bs=$size oflag=append conv=notrunc; sync -f %s; done 2> /dev/null')
      :format(volume, volume))
  end

  local function resumes()
    os.remove(volume .. '/other')
    p:wait('it takes writes', function() return p:run 'call kv.set colour red --timeout 1000' == 0 end)
    for id = 1, 3 do assert.not_equal(0, P.sh('test -e ' .. p.pids[id].ended), p:read(('n%d.log'):format(id))) end
  end

  after_each(function()
    p:close()
    holder:close()
  end)

  it('elect leaders, restart and answer queries', function()
    if not start_on_btrfs() then return pending 'needs the right to mount an image' end
    for round = 1, 6 do
      local id = round % 3 + 1
      fill()
      p:stop(id, round <= 3 and 'KILL' or 'TERM')
      p:wait('the others answer', function() return p:run 'query kv.get colour --timeout 1000' == 0 end)
      start(id)
      p:wait('it answers', function() return p:run('query kv.get colour --timeout 1000 --to 127.0.0.1:' .. p.ports[id]) == 0 end)
    end
    assert.equal(0, (P.sh(('grep -q "the disk is nearly full" %s'):format(p:path 'n1.log'))))
    resumes()
  end)

  it('wait for space if a snapshot of the volume retains the ballast', function()
    if not start_on_btrfs() then return pending 'needs the right to mount an image' end
    assert.equal(0, (P.sh(('nsenter -m -t %d btrfs -q subvolume snapshot -r %s %s'):format(p:read 'holder', p:path 'mnt', p:path 'mnt/old'))))
    p:wait('a write waits', function()
      fill()
      for id = 1, 3 do p:run(('transfer %d --timeout 500'):format(id)) end
      return P.sh(('grep -q "until you free space" %s/n?.log'):format(p.dir)) == 0
    end)
    resumes()
  end)
end)
