-- One service through every client that we know: each is told the same, in the form of its protocol. doors/steps.lua has what is asked
-- and answered. A browser goes through it in `make test-page`.
-- Needs: tools python node npm other-luas
local P = require 'spec.support.processes'
local needs = require 'spec.support.needs'
local npm = require 'spec.support.npm'
local steps = require 'spec.live.doors.steps'

local function escaped(text, pattern) return (text:gsub(pattern, function(byte) return ('\\x%02x'):format(byte:byte()) end)) end

-- The requests of a step, each as words; more than one are a batch
local function requests(step) return step.batch or { { step.name, unpack(step.words) } } end

-- The files of requests: what they hold of a step
local writes = {
  lines = function(step) return ('%s\t%s\n'):format(step.name, step.json) end,
  -- For curl -K
  curl = function(step, port)
    return ('url = "http://127.0.0.1:%d/v1/%s"\njson = "%s"\nwrite-out = "%%{http_code}\\n"\nsilent\n'):format(port,
      step.name:gsub('%.', '/'), (step.json:gsub('[\\"]', '\\%0')))
  end,
  bytes = function(step)
    local parts = {}
    for i, words in ipairs(requests(step)) do parts[i] = table.concat(words, '\31') end
    return table.concat(parts, '\29') .. '\30'
  end,
  -- As somebody types it into redis-cli
  typed = function(step)
    local lines = {}
    for i, words in ipairs(requests(step)) do
      lines[i] = '"' .. escaped(table.concat(words, '\31'), '[^%w. \31]'):gsub('\31', '" "') .. '"\n'
    end
    return step.batch and 'multi\n' .. table.concat(lines) .. 'exec\n' or lines[1]
  end,
  -- For a shell. redis-benchmark takes no batch, and says no more than whether a request was refused.
  benchmark = function(step, port)
    return step.batch and '' or ("redis-benchmark -p %d -n 1 -c 1 -q '%s' 2>&1 | grep -aoE 'Error from server: .*|requests per second'\n")
      :format(port, table.concat(requests(step)[1], "' '"):gsub('%z', ''))
  end,
}

local function by_rpc(step) return step.answer end
local function by_redis(step) return step.redis end

-- tidelock's own client ends a request itself if the node's time-out comes 250 ms late. neovim shows the node's words on this protocol.
local function either_time_out(said) return said:gsub('"no answer: timeout"', '"no answer in time"') end

-- For each: the command; what it must print for a step (nil: it cannot ask), once for each client in it; how what it printed becomes that
local clients = {
  own = { P.BIN .. ' run spec/live/doors/own.lua PORT FILE.lines', { by_rpc }, either_time_out },
  neovim = { '/usr/bin/python3 spec/live/doors/nvim.py PORT FILE.lines', { by_rpc } },
  curl = { 'curl -K FILE.curl', { function(step) return ('%s %d'):format(step.http or step.answer, step.status) end },
    function(said) return said:gsub('\n(%d%d%d)\n', ' %1\n'):gsub(',"index":%d+}', '}') end },
  redis_cli = { 'redis-cli -p PORT --csv < FILE.typed', { by_redis }, function(said)
    return said:gsub('"OK"\n', ''):gsub('"QUEUED"\n', ''):gsub('\\[rn"]', { ['\\r'] = '\\x0d', ['\\n'] = '\\x0a', ['\\"'] = '\\x22' })
  end },
  redis_benchmark = { 'sh FILE.benchmark', { function(step)
    return not step.batch and (step.redis:gsub('^ERROR,"(.*)"$', 'Error from server: %1'):gsub('^[^E].*', 'requests per second')) or nil
  end } },
  hiredis = { 'DIR/hiredis PORT FILE.bytes', { by_redis } },
  python3_redis = { '/usr/bin/python3 spec/live/doors/python3_redis.py PORT FILE.bytes',
    { function(step) return (step.redis:gsub('^ERROR,"ERR ', 'ERROR,"')) end } }, -- it takes this word away
  npm = { 'node spec/live/doors/npm_redis.mjs PORT MODULES FILE.bytes',
    { by_redis, function(step) return step.resp3 or step.redis end, by_redis } },
}

local luas = { 'lua5.1', 'lua5.4', 'luajit' }
if needs.has 'other-luas' then
  luas = { 'lua5.2', 'lua5.3', unpack(luas) }
else
  pending 'the same service answers alike to Lua 5.2 and 5.3 #other-luas'
end
for _, name in ipairs(luas) do
  clients[name] = { P.BIN .. ' run spec/live/doors/own.lua PORT FILE.lines ' .. name, { by_rpc }, either_time_out }
end

describe('the same service answers alike', function()
  local p, modules
  setup(function()
    modules = npm()
    p = P.new(3)
    assert.equal(0, P.sh(('$CC -O1 -o %s spec/live/doors/hiredis.c -lhiredis'):format(p:path 'hiredis')))
    -- Node 1 is elected by the help of the others alone, and leads on for long without them.
    for id = 1, 3 do
      p:start(id, 'n' .. id, ('--machine spec/live/doors/service.lua --cluster %s%s'):format(p.line, id == 1 and ' --election 10000' or ''))
    end
    p:ready()
    p:transfer(1)
  end)
  teardown(function() p:close() end)

  -- Writes the files of requests for these steps.
  local function write(name, list)
    for kind, text in pairs(writes) do
      local parts = {}
      for i, step in ipairs(list) do parts[i] = text(step, p.ports[1]) end
      p:write(name .. '.' .. kind, table.concat(parts, kind == 'curl' and 'next\n' or ''))
    end
  end

  local function command(client, file)
    return client[1]:gsub('%u+', { PORT = p.ports[1], FILE = p:path(file), DIR = p.dir, MODULES = modules }) .. ' 2>&1'
  end

  -- Holds what a client printed against the steps, line by line.
  local function compare(client, list, said)
    local next_line = (client[3] or tostring)(said):gmatch '[^\n]+'
    for _, form in ipairs(client[2]) do
      for _, step in ipairs(list) do
        local wanted = form(step)
        if wanted then assert.equal(wanted, next_line(), step.what) end
      end
    end
    assert.is_nil(next_line())
  end

  for name, client in pairs(clients) do
    it('to ' .. name, function()
      write('usual', steps.usual)
      compare(client, steps.usual, select(2, P.sh(command(client, 'usual'))))
    end)
  end

  -- Each client waits in a pipe for its request until all are there and the other nodes stand still.
  it('to all, where no majority is left: a write may still happen, and a read did nothing', function()
    local jobs, script = {}, {}
    for i, step in ipairs(steps.alone) do
      write('alone' .. i, { step })
      for name, client in pairs(clients) do
        -- One of each protocol is enough for the read.
        if i == 1 or name == 'own' or name == 'curl' or name == 'redis_cli' then
          local kind = client[1]:match 'FILE(%.%l+)'
          jobs[#jobs + 1] = { FD = #jobs + 10, PIPE = p:path(name .. i .. kind), TEXT = p:path('alone' .. i .. kind),
            COMMAND = command(client, name .. i), SAID = p:path(name .. i .. '.said'), client = client, step = step }
        end
      end
    end
    local function each(line)
      for _, job in ipairs(jobs) do script[#script + 1] = line:gsub('%u+', job) end
    end
    local others = p.pids[2].pid .. ' ' .. p.pids[3].pid
    each 'mkfifo PIPE'
    each 'COMMAND > SAID &'
    each 'exec FD> PIPE'
    script[#script + 1] = 'sh spec/support/pause.sh ' .. others
    each 'cat TEXT >&FD; exec FD>&-'
    script[#script + 1] = 'wait; kill -CONT ' .. others
    P.sh('timeout 60 bash ' .. p:write('alone.sh', table.concat(script, '\n')))
    for _, job in ipairs(jobs) do compare(job.client, { job.step }, io.open(job.SAID):read '*a') end
  end)
end)
