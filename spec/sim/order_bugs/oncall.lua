-- Doctors on call. The mistake: write skew, for two requests to leave are each checked only when they are made.
local s = { name = 'oncall', version = 1, state = { duty = 'map', requests = 'map' }, commands = {}, queries = {} }

function s.init(ctx)
  ctx.db.duty:put('ann', true)
  ctx.db.duty:put('bob', true)
end

s.commands.ask_leave = { args = 'doctor', run = function(ctx, doctor)
  ctx.db.duty:need(doctor)
  if ctx.db.duty:len() < 2 then return ctx.fail('LAST', 'nobody else is on call') end
  ctx.db.requests:put(doctor, true)
end }

s.commands.approve = { args = 'doctor', run = function(ctx, doctor)
  if not ctx.db.requests:del(doctor) then return ctx.fail('NOT_FOUND') end
  ctx.db.duty:del(doctor)
end }

s.commands.come_back = { args = 'doctor', run = function(ctx, doctor) ctx.db.duty:put(doctor, true) end }

function s.workload(ctx) return { ({ 'ask_leave', 'approve', 'come_back' })[ctx.random(3)], ({ 'ann', 'bob' })[ctx.random(2)] } end

function s.invariant(ctx) return ctx.db.duty:len() > 0, 'nobody is on call' end

return s
