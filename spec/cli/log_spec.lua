-- `tidelock log`, on what one real node left behind: a log of two segments.
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'
local core, sh = require 'spec.support.core', require 'spec.support.sh'
local ffi, C = core.ffi, core.load('wire/entry.h')

local dir
local colour, last -- the indexes of the last write and of its seal

-- Writes 40 rows of 128 KiB and a small one, then ends the node with kill -9.
local MAKE = [[
local cluster = require 'tidelock.cluster' { nodes = 1, machine = 'examples/kv.lua' }
for i = 1, 40 do assert(select(2, cluster:call('kv.set', 'k' .. i % 4, ('x'):rep(131072))) == nil) end
cluster:wait_equal() -- so the last write has a frame of its own
assert(select(2, cluster:call('kv.set', 'colour', 'teal')) == nil)
local last = cluster:wait_equal()
local node = cluster:node(1)
local function noted()
  local file = io.open(node.data .. '/committed', 'rb')
  local bytes = file and file:read('*a') or ''
  if file then file:close() end
  return bytes:byte(18) == last -- after a head of 16 bytes: [index, term]
end
cluster:wait('the file committed', 60000, noted)
node:kill()
assert(os.execute(('cp -r %s %s'):format(node.data, arg[1])) == 0)
print(last)
]]

setup(function()
  local _, name = sh('mktemp -d')
  dir = name:gsub('%s', '')
  local file = assert(io.open(dir .. '/make.lua', 'w'))
  file:write(MAKE)
  file:close()
  local status, said = sh(('timeout 600 %s run %s/make.lua %s/whole 2>&1'):format(BIN, dir, dir))
  assert.equal(0, status, said)
  last = assert(tonumber(said), said)
  colour = last - 1
end)

teardown(function() sh('rm -rf ' .. dir) end)

-- Runs `tidelock log WORDS` on a copy in which `change` (a shell command, run there) was made; -> status, what was said
local function log(words, change)
  sh(('rm -rf %s/copy && cp -r %s/whole %s/copy'):format(dir, dir, dir))
  if change then assert.equal(0, (sh(('cd %s/copy && %s'):format(dir, change)))) end
  return sh(('timeout 600 %s log %s 2>&1'):format(BIN, words:gsub('DIR', dir .. '/copy')))
end

local function says(words, change, status, text)
  local got, said = log(words, change)
  assert.equal(status, got, said)
  assert.truthy(said:find(text, 1, true), ('%s\nwanted: %s\nsaid:   %s'):format(words, text, said))
end

local function read(name)
  local file = assert(io.open(dir .. '/whole/' .. name, 'rb'))
  local bytes = file:read('*a')
  file:close()
  return bytes
end

-- Another byte at an offset of a file, as a shell command.
local function flip(name, offset)
  local byte = read(name):byte(offset + 1)
  return ([[printf '\\%03o' | dd of=%s bs=1 seek=%d conv=notrunc status=none]]):format(255 - byte, name, offset)
end

local function place(text) return assert(read('log-00000002'):find(text, 1, true)) - 1 end
local function lost_end() return ('the log ends with entry %d, and file committed says that it had entry %d'):format(colour - 1, last) end

describe('log cat', function()
  it('prints the entries of all segments', function()
    local status, said = log('cat DIR')
    assert.equal(0, status, said)
    assert.truthy(said:find('command       kv.set ["k0","xxx', 1, true), said)
    assert.matches('kv.set %["colour","teal"%]\n[^\n]+ seal of entry ' .. colour .. '\n$', said)
    assert.truthy(said:find('runtime       ' .. require 'spec.support.machine'.C.RUNTIME_NEWEST .. '\n', 1, true), said)
    local _, lines = said:gsub('\n', '')
    assert.equal(last, lines)
  end)

  -- Runs `log WHAT` on a copy. After five records of walk number `walk`, a shell command changes the files there. Another does so after
  -- that walk. A walk that is `cut` fails there, as if its file had been reused under it. -> status, what was said
  local function disturbed(what, walk, during, after, cut)
    local file = assert(io.open(dir .. '/disturb.lua', 'w'))
    file:write(([[local node, dir, walks = require 'tidelock.node', %q, 0
      local walk_log = node.walk_log
      function node.walk_log(path, record, frame)
        walks = walks + 1
        if walks ~= %d then return walk_log(path, record, frame) end
        local records, cut = 0, %s
        local ok, walked = walk_log(path, function(...)
          records = records + 1
          if records == 6 then os.execute('cd ' .. dir .. ' && ' .. %q) end
          return not (cut and records == 6) and record(...)
        end, frame)
        os.execute('cd ' .. dir .. ' && ' .. %q)
        if cut then return nil, 'file log-00000001, offset 0: it is damaged' end
        return ok, walked
      end
      local cli = require 'cli.cli'
      function cli.stop(status, why) print(why) os.exit(status) end
      os.exit(require 'cli.log'.run({}, { %q, dir }, cli))]]):format(dir .. '/copy', walk, cut or false, during, after, what))
    file:close()
    return sh(('rm -rf D/copy && cp -r D/whole D/copy && timeout 600 %s run D/disturb.lua 2>&1'):gsub('D', dir):format(BIN))
  end

  it('prints each entry once though a running node reuses a file under it, and so does replay', function()
    for what, walk in pairs { cat = 1, replay = 2 } do
      assert.same({ log(what .. ' DIR') },
        { disturbed(what, walk, 'mv log-00000002 packed && echo other > log-00000002', 'mv packed log-00000002') })
    end
  end)

  it('says which entries a running node has given back meanwhile; replay ends there', function()
    local _, said = disturbed('cat', 1, 'rm log-00000001', 'true', true)
    assert.matches('\n     5 [^\n]+\n +gone: the node has compacted entries 6 to (%d+) meanwhile\n.*\n +' .. last .. ' ', said)
    local status, replayed = disturbed('replay', 2, 'rm log-00000001', 'true', true)
    assert.equal(1, status, replayed)
    assert.matches('entries 6 to %d+ are not here', replayed)
  end)
end)

describe('log verify', function()
  it('counts what is whole', function() says('verify DIR', nil, 0, last .. ' entries in') end)

  it('names file and offset of a flipped byte', function()
    local frame = 4096
    says('verify DIR', flip('log-00000002', frame + 100), 1, ('file log-00000002, offset %d: a record'):format(frame + 72))
    says('verify DIR', flip('log-00000002', frame + 16), 1, ("file log-00000002, offset %d: a frame's header"):format(frame))
    says('verify DIR', flip('log-00000001', 9), 1, "file log-00000001, offset 0: the segment's header")
    says('verify DIR', flip('vote', 20), 1, 'file vote, offset 0')
    says('verify DIR', flip('vote', 4096), 1, 'file vote, offset 4096')
    says('verify DIR', flip('identity', 10), 1, 'file identity: one of its two copies is damaged')
  end)

  it('goes on behind a damaged header, and counts as recover does', function()
    local record = place('colour')
    local header = flip('log-00000001', 4096 + 16)
    says('verify DIR', header, 1, 'the log is intact up to entry ' .. last .. '\n')
    assert.matches('tidelock backup FILE first.* restart one node at a time', (select(2, log('verify DIR', header))))
    says('verify DIR', header .. ' && ' .. flip('log-00000002', record), 1,
      ('the log is intact up to entry %d, and has had entries up to %d\n'):format(colour - 1, last))
  end)

  it('shows the last write that is not whole', function()
    local frame = place('colour')
    frame = frame - frame % 4096 + 2 * 4096 -- behind the seal
    says('verify DIR', flip('log-00000002', frame + 16), 0, ('file log-00000002, offset %d: the last write is incomplete'):format(frame))
  end)

  it('says that the file committed is damaged, which is no damage of the log', function()
    says('verify DIR', 'echo junk > committed', 0, 'file committed is damaged, so nothing shows whether the log has lost its last writes')
    assert.is_nil(select(2, log('verify DIR', 'rm committed')):find('damaged', 1, true))
  end)

  it('finds a zeroed end by the file committed', function()
    local frame = math.floor(place('colour') / 4096)
    says('verify DIR', ('dd if=/dev/zero of=log-00000002 bs=4096 seek=%d count=9 conv=notrunc status=none'):format(frame), 1,
      ('file log-00000002, offset %d: %s'):format(frame * 4096, lost_end()))
  end)

  it('does not promise that a node heals a vote or identity without an intact copy', function()
    for change, text in pairs { ['head -c 8192 /dev/zero > vote'] = 'both slots are damaged', ['echo junk > identity'] = 'file identity' } do
      local status, said = log('verify DIR', change)
      assert.equal(1, status, said)
      assert.matches(text .. '.*members replace', said)
      assert.falsy(said:find('keep this directory') or said:find('repairs most'), said)
    end
  end)

  it('takes a directory that recover has made for whole, unless its snapshot is gone', function()
    local recover = ('(cd "$OLDPWD" && %s recover --force-new-cluster --yes --data %s/copy 2>&1)'):format(BIN, dir)
    says('verify DIR', recover, 0, 'no log yet')
    says('verify DIR', recover .. ' && rm snapshot-*', 1, 'its snapshot is gone')
  end)

  it('names what is missing', function()
    says('verify DIR', 'mv log-00000002 log-00000003', 1, 'file log-00000002, offset 0: the file is missing')
    says('verify DIR', 'rm log-00000002 && : > log-00000001', 1, 'file log-00000001 is empty')
    says('verify DIR', ': > log-00000002', 1, 'file log-00000002, offset 0: the file is empty')
    says('verify DIR', 'rm log-00000001', 1, 'but the newest snapshot here ends with entry 0: the entries between them are gone')
    says('verify DIR', 'rm log-00000002', 1, 'file log-00000002, offset 0: the log continues in this file, but it is missing')
    says('verify DIR', 'rm log-0*', 1, 'log-00000001 is missing')
    says('verify DIR', 'rm vote', 1, 'file vote is missing')
    says('verify DIR', 'rm identity', 1, 'file identity is missing, but a log or vote exists')
    says('verify DIR', 'truncate -s 30000 log-00000002', 1, 'the file is shorter than its header says')
    says('verify DIR/none', nil, 1, 'No such file or directory')
    says('verify DIR DIR', nil, 2, 'log cat DIR, log verify DIR, or log replay DIR')
    says('replay DIR DIR', nil, 2, 'or log replay DIR')
  end)
end)

describe('a log that has lost its end', function()
  local READERS = { 'why kv.rows colour --data DIR', 'at last --data DIR -e kv.count', 'log replay DIR --without 5' }

  -- Runs each command on one changed copy. All must end with 1, and say `text`.
  local function refused(change, text, commands)
    log('verify', change) -- only makes the copy
    for _, words in ipairs(commands or READERS) do
      local status, said = sh(('timeout 600 %s %s 2>&1'):format(BIN, (words:gsub('DIR', dir .. '/copy'))))
      assert.equal(1, status, words .. '\n' .. said)
      assert.matches(text, said)
    end
  end

  it('is refused if its last file is cut, empty or missing, also without the file committed', function()
    local frame = place('colour') - place('colour') % 4096
    refused('rm committed && truncate -s ' .. frame .. ' log-00000002', 'the log is damaged after entry ' .. colour - 1 .. ': ask another node')
    refused('rm committed && : > log-00000002', 'the log is damaged after entry %d+')
    refused('rm committed log-00000002', 'the log is damaged after entry %d+')
  end)

  it('is refused if its end is zeroed', function()
    refused(('dd if=/dev/zero of=log-00000002 bs=4096 seek=%d count=9 conv=notrunc status=none'):format(place('colour') / 4096),
      lost_end(),
      { 'log cat DIR', 'log replay DIR', 'log replay DIR --with examples/kv.lua', unpack(READERS) })
  end)

  it('is printed up to the cut', function()
    local status, said = log('cat DIR', ('truncate -s %d log-00000002'):format(place('colour')))
    assert.equal(1, status, said)
    assert.matches('\n +' .. colour - 1 .. '  term', said)
    assert.matches('the file is shorter than its header says', said)
  end)

  it('is told from a directory that has no log yet, or is not a node\'s', function()
    refused('rm log-0*', 'its whole log is gone')
    refused('rm log-00000002 && : > log-00000001', 'file log%-00000001 is empty')
    refused(('(cd "$OLDPWD" && %s recover --force-new-cluster --yes --data %s/copy 2>&1)'):format(BIN, dir),
      'restore or recover made this directory, and it has no log yet: start its node')
    refused('rm -r ./*', "no log is here: name a node's directory")
  end)
end)

describe('a replay that contradicts a seal', function()
  -- Changes the digest in the last seal of the copy, and keeps its record valid.
  local function change_seal()
    local listed, bytes, record = select(2, log('cat --json DIR')), read('log-00000002'), core.buffer()
    local function decode(index)
      local offset, entry = tonumber(listed:match('{"index":' .. index .. ',[^\n]-"offset":(%d+)')), ffi.new 'struct entry'
      assert(C.entry_decode({ ffi.cast('const uint8_t *', bytes) + offset, #bytes - offset }, entry) == C.STATUS_OK)
      return entry, offset
    end
    local seal, offset = decode(last)
    local payload = ffi.new('uint8_t[?]', seal.payload.size)
    ffi.copy(payload, seal.payload.data, seal.payload.size)
    payload[5], seal.payload.data = 255 - payload[5], payload
    C.entry_encode(record, seal, decode(colour).chain)
    local file = assert(io.open(dir .. '/copy/log-00000002', 'r+b'))
    assert(file:seek('set', offset) and file:write(ffi.string(record.data, record.size)))
    file:close()
  end

  it('is refused by at, why and log replay, unless it runs other code on purpose', function()
    change_seal()
    local function run(words) return sh(('timeout 600 %s %s 2>&1'):format(BIN, (words:gsub('DIR', dir .. '/copy')))) end
    for _, words in ipairs { 'at last --data DIR -e kv.count', 'why kv.rows colour --data DIR', 'log replay DIR',
      ('at %d --data DIR -e forward -e "kv.get colour"'):format(colour - 1) } do
      local status, said = run(words)
      assert.matches(('the replay up to entry %d differs from what the cluster acknowledged'):format(colour), said)
      assert.is_true(status ~= 0 and not said:find '\nteal', said)
    end
    assert.equal(0, (run 'log replay DIR --with examples/kv.lua'))
  end)
end)

describe('what walks a log', function()
  it('gives each frame its kind', function()
    local status, said = sh(([[%s run -e 'local kinds = {}
      assert(require("tidelock.node").walk_log("%s/whole", function() return true end, function(_, _, kind)
        kinds[kind] = (kinds[kind] or 0) + 1 return true end))
      print(kinds.next, kinds.entries > 0, kinds["?"])' 2>&1]]):format(BIN, dir))
    assert.equal(0, status, said)
    assert.equal('1\ttrue\tnil\n', said)
  end)
end)
