-- Any words after a command: it ends with an exit code of its own, never as a bug, and its output steers no terminal.
-- Addresses are read in address_spec.lua alone: here every command asks the one node that this file starts.
local closed_port = require 'spec.support.closed_port'
local founder = require 'spec.support.founder'
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'

local dir, port, pid
local sh = require 'spec.support.sh'

setup(function()
  dir = select(2, sh('mktemp -d')):gsub('%s', '')
  port = closed_port()
  local _, started = sh(('%s start --id 1 --data %s --listen 127.0.0.1:%d --cluster 1=127.0.0.1:%d --machine examples/kv.lua '
    .. '--trust-local > /dev/null 2>&1 & echo $!'):format(BIN, founder(dir .. '/n1'), port, port))
  pid = tonumber(started:match('%d+'))
  assert.equal(0, (sh(('%s status --wait --timeout 10000 --to 127.0.0.1:%d 2>&1'):format(BIN, port))))
  sh(([[cd %s && mkdir folder && : > empty && printf '\377\0\1x' > bytes && printf 'return' > half.lua && ln -s loop loop]]):format(dir))
end)

teardown(function()
  sh(('kill %d; while kill -0 %d 2> /dev/null; do sleep 0.05; done; rm -rf %s'):format(pid, pid, dir))
end)

-- One process runs them all, as main.c runs one. It writes a line for each: its exit code, and its words.
local DRIVER = [==[
local files = { 'none', 'folder', 'folder/', 'empty', 'empty/x', 'bytes', 'half.lua', 'loop', '/dev/null' }
local numbers = { '0', '-1', '1.5', '1e999', 'nan', '99999999999999999999', '1..', '9..1' }
local texts = { '', ' ', '-', '--', '-x', '--nonsense', '--=', '=', 'a=', '=a', '1=', '{', '%s%d', 'kv.', '.get', 'kv..get', 'caf\233',
  'a\27[2J\nb', 'kv=folder', ('a'):rep(5000) }

-- Behind each, or in place of @, stands every odd word of these kinds.
local forms = {
  { 'call;call kv.set;call kv.set a;call kv.get a;call --batch;call --read;call --session @ --seq 1 kv.del a;query;query kv.list;', texts },
  { 'members;members add;members history;deploy;deploy --format;deploy --policy;undeploy;code;code export;backup;restore;new', texts },
  { 'status;status --wait --up;test;test --only;run -e;run --mode;sim;history;log;log cat;version;help;dev;start;snapshot;', texts },
  { 'check;start --config;start --trust-local --id 1 --listen HELD_ADDRESS --data fresh --cluster 1=HELD_ADDRESS --machine', texts },
  { 'call --batch;call kv.set a --file;deploy;deploy --format;deploy --policy;snapshot inspect;backup;restore @ --data new', files },
  { 'restore bytes --data;recover --force-new-cluster --yes --data;check;test;run;sim;history check;log cat;log verify;log replay', files },
  { 'log replay n1 --with;dev;start --config;start --trust-local --id 1 --listen HELD_ADDRESS --data', files },
  { 'start --trust-local --id 1 --listen HELD_ADDRESS --data fresh --cluster 1=HELD_ADDRESS --machine half.lua --format', files },
  { 'call --timeout @ kv.del a;call --seq @ --session a kv.del a;query kv.list a;status --timeout', numbers },
  { 'members remove;members --expect @ remove 9;transfer;deploy half.lua --budget;rebuild;limits quota;limits;skip', numbers },
  { 'sim half.lua --nodes;sim half.lua --seeds;test half.lua --seed;history check empty --timeout;dev half.lua --nodes', numbers },
  { 'start --id;run --seed', numbers },
}

local out = assert(io.open('codes', 'w'))
local function run(form, odd)
  local words, placed = {}, false
  for word in form:gmatch('%S+') do
    placed = placed or word == '@'
    words[#words + 1] = word == '@' and odd or word
  end
  if not placed then words[#words + 1] = odd end
  rawset(_G, 'arg', words)
  package.loaded['cli.main'] = nil
  local ok, code = pcall(require, 'cli.main')
  out:write(('%s %s %q\n'):format(ok and tostring(code) or 'raised ' .. tostring(code), form, odd:sub(1, 40)))
  out:flush()
end
for _, row in ipairs(forms) do
  for form in row[1]:gmatch('[^;]+') do for _, odd in ipairs(row[2]) do run(form, odd) end end
end
out:write('done\n')
out:close()
]==]

it('is no bug, and steers no terminal', function()
  local file = assert(io.open(dir .. '/driver.lua', 'w'))
  file:write((DRIVER:gsub('HELD_ADDRESS', '127.0.0.1:' .. closed_port())))
  file:close()
  sh(('T=$PWD/%s; cd %s && TIDELOCK_TO=127.0.0.1:%d timeout -k 1 60 "$T" run driver.lua > said 2> errors < /dev/null'):format(BIN, dir, port))
  local function read(name)
    local text = assert(io.open(dir .. '/' .. name))
    local all = text:read('*a')
    text:close()
    return all
  end
  local wrong, codes, errors = {}, read 'codes', read 'errors'
  for line in codes:gmatch('[^\n]+') do
    if line:find('^70 ') or line:find('^raised ') then wrong[#wrong + 1] = line end
  end
  assert.same({}, wrong, errors:match('bug: [^\n]*\n[^\n]*\n[^\n]*\n[^\n]*'))
  assert.truthy(codes:find('\ndone\n$'), 'it ended before the last: ' .. codes:sub(-300) .. errors:sub(-300))
  local steers = errors:find('[%z\1-\8\11-\31\127]')
  assert.is_nil(steers, steers and errors:sub(math.max(1, steers - 200), steers + 20))
end)
