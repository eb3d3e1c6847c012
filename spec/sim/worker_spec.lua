-- The Lua worker (lua/tidelock/worker.lua), in scripts on virtual time.
local P = require 'spec.support.processes'

local SERVICE = [[
local m = { name = 'm', version = 1, state = { ends = 'map' }, commands = {}, queries = {} }
m.tasks = { t = { tries = 2, timeout = '20s', lease = '3s',
  progress = function(ctx, id, value) ctx.db.ends:put(-id, value) end,
  done = function(ctx, id, result, err) ctx.db.ends:insert(id, { result = result, err = err }) end } }
function m.commands.order(ctx, ...) for _, id in ipairs { ... } do ctx.task('t', id) end end
function m.queries.ended(ctx, id) return ctx.db.ends:get(id) end
return m]]

local HEAD = [[
local c = require 'tidelock.cluster' { nodes = 3, machine = arg[1] }
c:wait_leader()
local function order(...) assert(c:call('m.order', ...)) end
local function ended(id) return c:wait('the end of ' .. id, 120000, function() return c:query('m.ended', id) end) end
]]

describe('a Lua worker', function()
  local p
  before_each(function() p = P.new(0) end)
  after_each(function() p:close() end)

  local function passes(script)
    p:says(('run --mode sim --seed 1 %s %s'):format(p:write('script.lua', HEAD .. script), p:write('m.lua', SERVICE)), 0)
  end

  it('runs as many handlers as its concurrency, and renews their leases', function() passes [[
    local running, most = 0, 0
    c:work('m.t', function(_, task)
      running = running + 1
      most = math.max(most, running)
      task.sleep(8000)
      running = running - 1
      return task.attempt
    end, { concurrency = 3 })
    order(1, 2, 3, 4, 5)
    for id = 1, 5 do assert(ended(id).result == 1) end
    assert(most == 3)]]
  end)

  it('writes nothing while it is idle, and wakes at once', function() passes [[
    local began
    c:work('m.t', function() began = c:time() end)
    order(1)
    assert(ended(1).result == true)
    c:sleep(5000)
    local last = c:leader():status().last
    c:sleep(10000)
    assert(c:leader():status().last == last)
    local ordered = c:time()
    order(2)
    ended(2)
    assert(began - ordered < 90, began - ordered)]]
  end)

  it('keeps the lease of a blocking handler that renews, until the timeout', function() passes [[
    c:work('m.t', function(id, task)
      for _ = 1, id do
        c:sleep(500)
        if not task.renew() then error 'stopped' end
      end
      return task.attempt
    end)
    order(16, 1000)
    assert(ended(16).result == 1)
    assert(ended(1000).err.definite == false)]]
  end)

  it('sends the progress of a blocking handler four times a second, and the last one after an outage', function() passes [[
    local new_client, calls = c.back.client, 0
    function c.back.client(...)
      local client = new_client(...)
      local call = client.call
      function client.call(self, name, ...)
        calls = calls + (name == 'm.t.progress' and 1 or 0)
        return call(self, name, ...)
      end
      return client
    end
    local heard, paced
    c:work('m.t', function(_, task)
      local began = c:time()
      for i = 1, 100 do
        task.progress(i)
        c:sleep(20)
      end
      heard, paced = c:query('m.ended', -1), calls <= (c:time() - began) / 250 + 1
      for _, node in ipairs(c:nodes()) do node:kill() end
      c:go(function()
        c:sleep(15000)
        for _, node in ipairs(c:nodes()) do node:start() end
      end)
      local last = { 'last' }
      task.progress(last)
      last[1] = 'changed'
    end)
    order(1)
    assert(ended(1).result == true and heard > 80 and paced)
    assert(c:query('m.ended', -1)[1] == 'last')]]
  end)

  it('loses no try when the answer to an exchange is lost, and reports alone after a refusal', function() passes [[
    local new_client, exchanges = c.back.client, 0
    function c.back.client(...)
      local client = new_client(...)
      local call = client.call
      function client.call(self, name, ...)
        if name ~= 'm.t.exchange' then return call(self, name, ...) end
        exchanges = exchanges + 1
        if exchanges == 2 then return nil, { code = 'BUDGET', definite = true } end
        assert(call(self, name, ...))
        return nil, { code = 'LOST', definite = false }
      end
      return client
    end
    local said = {}
    c:work('m.t', function(_, task) return task.attempt end, { on_error = function(err) said[err.code] = true end })
    order(1, 2, 3, 4)
    for id = 1, 4 do assert(ended(id).result == 1) end
    assert(exchanges >= 3 and not (said.NOT_COUNTED or said.BUDGET))]]
  end)

  it('repeats an exchange as a report, so that a `done` which has parked the cluster is left to its timer', function() passes [[
    local new_client, exchanges = c.back.client, 0
    function c.back.client(...)
      local client = new_client(...)
      local call = client.call
      function client.call(self, name, ...)
        if name ~= 'm.t.exchange' then return call(self, name, ...) end
        exchanges = exchanges + 1
        return nil, { code = 'TIMEOUT', definite = false }
      end
      return client
    end
    c:work('m.t', function() return 'r' end, { on_error = function() end })
    order(1)
    assert(ended(1).result == 'r' and exchanges == 1, exchanges)]]
  end)

  it('calls an error definite only if task.fail says so, and isolates a bad result', function() passes [[
    c:work('m.t', function(id, task)
      if id == 1 then task.fail('NO', 'no', { definite = true, retry = false, data = 5 }) end
      if id == 2 then error { code = 'NO', definite = true } end
      if id == 3 then return nil, 'broken' end
      return id == 4 and print or id == 5 and ('x'):rep(300000) or id
    end, { concurrency = 6 })
    order(1, 2, 3, 4, 5, 6)
    for id, code in ipairs { 'NO', 'WORKER_ERROR', 'WORKER_ERROR', 'BAD_RESULT', 'BAD_RESULT' } do
      assert(ended(id).err.code == code and ended(id).err.definite == (id == 1), id)
    end
    assert(ended(1).err.data == 5 and ended(6).result == 6)]]
  end)

  it('delivers a result after an outage, without a second attempt, and mentions the outage once', function() passes [[
    local attempts, said = 0, 0
    c:work('m.t', function(_, task)
      attempts = attempts + 1
      for _, node in ipairs(c:nodes()) do node:kill() end
      c:go(function()
        c:sleep(15000)
        for _, node in ipairs(c:nodes()) do node:start() end
      end)
      return 'kept'
    end, { on_error = function() said = said + 1 end })
    c:call('m.order', 1)
    assert(ended(1).result == 'kept' and attempts == 1 and said == 1, said)]]
  end)

  it('loses no try when the answer to a take is lost', function() passes [[
    local new_client, lost = c.back.client, 0
    function c.back.client(...)
      local client = new_client(...)
      local call = client.call
      function client.call(self, name, ...)
        local value, err = call(self, name, ...)
        if name ~= 'm.t.take' or lost == 2 then return value, err end
        lost = lost + 1
        return nil, { code = 'LOST', definite = false }
      end
      return client
    end
    c:work('m.t', function(_, task) return task.attempt end)
    order(1)
    assert(ended(1).result == 1 and lost == 2)]]
  end)

  it('reports although a full state refuses every take, and says that once', function() passes [[
    local new_client, takes, said = c.back.client, 0, 0
    function c.back.client(...)
      local client = new_client(...)
      local call = client.call
      function client.call(self, name, ...)
        takes = takes + (name == 'm.t.take' and 1 or 0)
        if name == 'm.t.take' and takes > 1 then return nil, { code = 'QUOTA', definite = true } end
        return call(self, name, ...)
      end
      return client
    end
    c:work('m.t', function(_, task) task.sleep(5000) end, { concurrency = 2, on_error = function() said = said + 1 end })
    order(1)
    c:wait('a take', 5000, function() return takes > 0 end)
    order(2)
    assert(ended(1).result == true and said == 1 and takes < 20, takes)]]
  end)

  it('says that a blocking handler ran on after its timeout, and reports its result', function() passes [[
    local said = {}
    c:work('m.t', function() c:sleep(30000) end, { on_error = function(err) said[#said + 1] = err.code end })
    order(1)
    c:wait('the first message', 60000, function() return said[1] end)
    assert(ended(1).result == true and said[1] == 'HANDLER_HUNG' and not said[2], said[2])]]
  end)

  it('finishes its attempts when it is stopped, and abandons them when it is killed', function() passes [[
    local began = 0
    local worker = c:work('m.t', function(_, task)
      began = began + 1
      task.sleep(2000)
      return task.attempt
    end)
    order(1, 2)
    c:wait('an attempt', 5000, function() return began == 1 end)
    worker:stop()
    assert(ended(1).result == 1 and began == 1)
    worker:start()
    c:wait('another attempt', 5000, function() return began == 2 end)
    worker:kill():start()
    assert(ended(2).result == 2)]]
  end)
end)
