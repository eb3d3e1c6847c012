-- From runtime 6 on, filters and on_expire see a map's class. The remedies that a deploy names restore the results of runtime 5.
local machine = require 'spec.support.machine'

local SERVICE = [[
local Offer, Lapsed = { status = 'open' }, { status = 'lapsed' }
Offer.__index, Lapsed.__index = Offer, Lapsed
local M = { name = 's', version = 1, edition = 2, constants = { Offer = Offer, Lapsed = Lapsed }, commands = {}, queries = {},
  state = { offers = 'map', lapsed = 'map' }, classes = { offers = Offer, lapsed = Lapsed } }
function M.commands.offer(ctx, id) ctx.db.offers:put(id, { n = 1 }, { ttl = 1000 }) end
function M.on_expire(ctx, _, id, row)
  if id == 'remedied' then setmetatable(row, nil) end
  ctx.state.lapsed[id] = row
end
function M.queries.status(ctx, id) return ctx.state.lapsed[id].status end
local FILTERS = {
  unchanged = function(_, row) return row.status == nil end,
  remedied = function(_, row) return rawget(row, 'status') == nil end,
}
function M.queries.count(ctx, filter) return #ctx.db.offers:list { keys = ctx.all, where = FILTERS[filter] } end
return M]]

for runtime = 5, 7 do
  describe('under runtime ' .. runtime, function()
    local m
    before_each(function()
      m = machine.new { runtime = runtime, s = SERVICE }
      m:cost('s.offer', 'unchanged')
      m:cost('s.offer', 'remedied')
    end)

    it('rawget hides the class from a filter', function()
      assert.equal(2, m:query('s.count', 'remedied'))
      assert.equal(runtime == 5 and 2 or 0, m:query('s.count', 'unchanged'))
    end)

    it('setmetatable(row, nil) in on_expire gives a moved row the class of its new map', function()
      m.now = m.now + 2000
      m:due()
      assert.equal('lapsed', m:query('s.status', 'remedied'))
      assert.equal(runtime == 5 and 'lapsed' or 'open', m:query('s.status', 'unchanged'))
    end)
  end)
end
