-- Services that made replicas of 0.1.0 differ: the tester of determinism finds them by the rules of that version, and nothing by the
-- newest. It finds the service's own mistakes by any rules.
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'
local dir

local function sh(command)
  local pipe = assert(io.popen(command .. '; echo "#!$?"'))
  local text = pipe:read '*a'
  pipe:close()
  local body, status = text:match '^(.*)#!(%d+)\n$'
  return tonumber(status), body
end

local function write(name, text)
  local file = assert(io.open(dir .. '/' .. name, 'wb'))
  file:write(text)
  file:close()
  return dir .. '/' .. name
end

setup(function()
  local _, name = sh 'mktemp -d'
  dir = name:gsub('%s', '')
end)
teardown(function() sh('rm -rf ' .. dir) end)

local HEAD = "local m = { name = 'm', version = 1, state = { rows = 'map' }, commands = {}, queries = {} }\n"

-- { what, body of a module, way that finds it by every rules; else by those of 0.1.0 alone (src/script/language/runtime.h) }
local services = {
  { 'an error that names the first of several wrong options', [[
    m.commands.put = { args = 'key', run = function(ctx, key) ctx.db.rows:put(key, 1, { seconds = 3, lifetime = 5, till = 7 }) end }]] },
  { 'the length of a list with a hole', [[
    m.commands.take = { args = 'row', run = function(ctx, row)
      local seats = {}
      seats.open = true
      seats[4] = 'ada'
      seats.open = nil
      seats[1] = 'bob'
      ctx.db.rows:put(row, #seats)
      return #seats
    end }]] },
  { 'a default row that is written to', [[
    local NEW = { visits = 0 }
    m.commands.visit = { args = 'name', run = function(ctx, name)
      local user = ctx.db.rows:get(name) or NEW
      user.visits = user.visits + 1
      ctx.db.rows:put(name, user)
      return user.visits
    end }]], 'restored' },
  { 'an object of the module that remembers', [[
    local Cache = {}
    Cache.__index = Cache
    function Cache:put(key) self[key] = true end
    function Cache:count() local n = 0 for _ in pairs(self) do n = n + 1 end return n end
    local seen = setmetatable({}, Cache)
    m.commands.add = { args = 'name', run = function(_, name) seen:put(name) return seen:count() end }]], 'restored' },
}

-- The first way in which a service differs by the rules of a number, or 'the same'.
local SCRIPT = [[
  local determinism, random_calls, test = require 'tidelock.determinism', require 'tools.test.random_calls', require 'tidelock.test'
  local bundles, runs = test.bundles '%s', {}
  for seed = 1, 4 do
    local steps = random_calls.steps(bundles, seed, 30)
    runs[seed] = { modules = bundles, seed = seed, now = steps[1].at, runtime = %d, steps = steps }
  end
  for _, way in ipairs(determinism.ways) do
    local i, found = determinism.compare(runs, way)
    if i then return print(way.name, found.what) end
  end
  print 'the same']]

describe('the tester of determinism', function()
  for _, one in ipairs(services) do
    it('finds ' .. one[1], function()
      local service = write('m.lua', HEAD .. one[2] .. '\nreturn m\n')
      local function by(rules) return select(2, sh(('%s run %s 2>&1'):format(BIN, write('by.lua', SCRIPT:format(service, rules))))) end
      assert.equal((one[3] or 'again') .. '\tthe answer\n', by(1))
      assert.equal(one[3] and one[3] .. '\tthe answer\n' or 'the same\n', by(2))
    end)
  end

  it('lets garbage of earlier commands decide nothing', function()
    local service = write('m.lua', HEAD .. [[
      m.commands.list = { args = 'n:int', run = function(ctx, n)
        local out = {}
        for i = 1, n % 500 do out[i] = { id = i, name = 'row ' .. i } end
        ctx.db.rows:put(n, #out)
        return #out
      end }
      return m]])
    local status, said = sh(('%s test --check-determinism --runs 2 %s 2>&1'):format(BIN, service))
    assert.equal(0, status, said)
  end)

  it('lets it decide nothing of a deploy', function()
    write('m.lua', HEAD .. 'function m.commands.run() return 1 end\nreturn m')
    write('m2.lua', (HEAD:gsub('version = 1', 'version = 2')) .. ('function m.queries.ask() return { 1, 2, 3 } end\n'):rep(1000)
      .. 'function m.commands.run() return 2 end\nreturn m')
    local status, said = sh(('%s test --check-determinism %s 2>&1'):format(BIN, write('m_spec.lua', [[
      it('goes on', function()
        local h = require 'tidelock.test'.host 'm.lua'
        h:call 'run'
        assert(h:deploy 'm=m2.lua')
        assert.equal(2, h:call 'run')
      end)]])))
    assert.equal(0, status, said)
  end)
end)
