-- Runs the saga of lua/help/flows.md, as the page has it.
local flows = require 'spec.support.flows'
local machine = require 'spec.support.machine'

local call = flows.call

local file = assert(io.open 'lua/help/flows.md')
local PAGE = file:read '*a'
file:close()

local SERVICE, CANCEL = PAGE:match '```lua\n(.-)return shop\n```.-\n## Cancel a flow\n.-```lua\n(.-)```'
local HOUR = 3600 * 1000

-- Calls `play(choose)` once for each sequence of choices that it can make. `choose` takes a list, and returns one of its items.
local function explore(play)
  local path, runs = {}, 0
  repeat
    local depth, chosen = 0, {}
    local ok, err = pcall(play, function(items)
      depth = depth + 1
      path[depth] = path[depth] or { at = 1, of = #items }
      chosen[depth] = items[path[depth].at]
      return chosen[depth]
    end)
    if not ok then error(('after %s:\n%s'):format(table.concat(chosen, ', '), tostring(err)), 0) end
    runs = runs + 1
    while path[1] and path[#path].at == path[#path].of do path[#path] = nil end
    if path[1] then path[#path].at = path[#path].at + 1 end
  until not path[1]
  return runs
end

describe("the manual's saga", function()
  -- The steps refuse while the stock is locked.
  local SOURCE = (SERVICE .. CANCEL .. [[
    function shop.commands.lock(ctx, is_locked) ctx.db.stock:put('locked', is_locked) end
    function shop.queries.stock(ctx) return ctx.db.stock:get 'tea' or 0 end
    return shop]])
    :gsub('ctx%.db%.stock:add', "if ctx.db.stock:get 'locked' then ctx.fail 'LOCKED' end %0")

  -- By the outcome of an attempt: whether the provider acts, and the error that the worker reports.
  local OUTCOMES = {
    succeeds = { acts = true },
    ['is refused'] = { error = { code = 'REFUSED', definite = true, retry = false } },
    ['is lost'] = { error = { code = 'LOST', definite = false, retry = false } },
    ['loses its answer'] = { acts = true, error = { code = 'LOST', definite = false, retry = false } },
    ['loses its answer, and backs off'] = { acts = true, error = { code = 'LOST', definite = false } },
  }
  local ANY = { 'succeeds', 'is refused', 'is lost', 'loses its answer', 'loses its answer, and backs off' }

  -- One order, with a provider that acts once for each key. The operator may cancel before any entry, and reopens at most once.
  -- At most `faults` attempts fail.
  local order = {}
  order.__index = order

  function order:flow() return (self.m:query('m.progress', 'a')) end

  function order:may_cancel(moment)
    if self.is_cancelled or self:flow().state == 'ended' or self.choose { 'on', 'cancel ' .. moment } == 'on' then return end
    self.is_cancelled = assert(self.m:call('m.tasks.cancel', 'a'))
  end

  function order:apply()
    assert(self.m:due())
    self.positions[self:flow().step or 'reserve'] = true
  end

  -- Applies the entries that are due, one at a time.
  function order:run()
    while self.m:status().next_due_ms <= self.m.now do
      self:may_cancel 'before an entry'
      self:apply()
    end
  end

  -- Makes one attempt, if a task is ready.
  function order:work()
    for _, name in ipairs { 'charge', 'ship', 'refund' } do
      if self.m:query('m.' .. name .. '.ready') then
        self:may_cancel('before ' .. name)
        local task = assert(self.m:call('m.' .. name .. '.take', 'lease' .. self.m.index, 1)).tasks[1]
        if not task then return true end
        self:may_cancel('during ' .. name)
        local outcome = OUTCOMES[self.choose(self.faults > 0 and ANY or { 'succeeds' })]
        if outcome.error then self.faults = self.faults - 1 end
        if outcome.acts and not self.keys[task.key] then self.keys[task.key], self.did[name] = true, self.did[name] + 1 end
        if name == 'refund' then assert.equal('receipt of charge', task.input) end
        self.unsure[task.key] = outcome.error and (self.unsure[task.key] or not outcome.error.definite) or nil
        assert(self.m:call('m.' .. name .. '.report', { { id = task.id, key = task.key, attempt = task.attempt, error = outcome.error,
          result = not outcome.error and 'receipt of ' .. name or nil } }))
        return true
      end
    end
  end

  function order:wait()
    self:may_cancel 'while it waits'
    if self.m:status().next_due_ms <= self.m.now then return end
    if self:flow().step == 'cancel' and self.choose { 'timeout', 'the customer cancels' } ~= 'timeout' then
      return assert(self.m:call('m.cancel', 'a'))
    end
    self.m.now = self.m.now + HOUR
  end

  function order:finish()
    for _ = 1, 30 do
      self:run()
      if self:flow().state == 'ended' then return self:check() end
      if not self:work() then self:wait() end
    end
    error 'the flow does not end'
  end

  -- Returns whether the order needs an operator.
  function order:check()
    local did, err, stock = self.did, self:flow().error, self.m:query 'm.stock'
    local is_unsure = false
    for _, unsure in pairs(self.unsure) do is_unsure = is_unsure or unsure end
    assert.is_true(did.charge <= 1 and did.ship + did.refund <= did.charge, 'one charge pays for one shipment or one refund')
    assert.is_true(stock == -1 or stock == 0 and did.charge == did.refund, 'the stock is released once, and only if nobody has paid')
    if err and (err.code ~= 'CANCELLED' or err.definite == false) then
      assert.equal(is_unsure, err.definite == false, 'the error says whether an outcome is unknown')
      assert.equal(self.locked == 'reserve' and 0 or -1, stock)
      assert.is_true(self.m:query('m.tasks.show', 'a').kept)
      return true
    end
    assert.is_false(is_unsure, 'an unknown outcome is reported')
    assert.same({ did.charge, 0 - did.ship }, { did.ship + did.refund, stock })
    if not err then assert.equal(did.ship == 1 and 'shipped' or did.refund == 1 and 'refunded' or 'declined', self:flow().result) end
  end

  local function play(choose, locked, faults, positions)
    local m = machine.new { m = SOURCE }
    local self = setmetatable({ m = m, choose = choose, locked = locked, faults = faults, positions = positions, keys = {}, unsure = {},
      did = { charge = 0, ship = 0, refund = 0 } }, order)
    call(m, 'lock', locked == 'reserve')
    m:cost('m.order', 'a', 'tea')
    if locked == 'release' then
      self:apply()
      m:cost('m.lock', true)
    end
    if not self:finish() then return end
    call(m, 'lock', false)
    call(m, 'tasks.reopen', 'a')
    local action = choose { 'retry', 'cancel' }
    assert.is_true(m:call('m.tasks.' .. action, 'a'))
    self.locked, self.is_cancelled = nil, self.is_cancelled or action == 'cancel'
    self:finish()
  end

  local function covers(title, locked, faults)
    it('settles or reports an order that is cancelled at any point, ' .. title, function()
      local positions = {}
      explore(function(choose) play(choose, locked, faults, positions) end)
      assert.same({ reserve = true, charge = true, cancel = true, ship = true, refund = true, release = true }, positions)
    end)
  end

  covers('with each outcome of each task', nil, 1)
  covers('if reserving fails', 'reserve', 0)
  covers('if releasing fails', 'release', 0)
  covers('with up to two failed attempts #long', nil, 2)
  covers('if releasing fails after a failed attempt #long', 'release', 1)
end)
