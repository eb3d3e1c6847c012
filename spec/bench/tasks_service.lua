-- tasks_service.lua: the service of tasks.lua. Its commands take the key and the value that the load generator sends.
local bench = { name = 'bench', version = 1, state = { counts = 'map' }, commands = {}, queries = {}, flows = {} }

bench.tasks = { empty = { done = function(ctx) ctx.db.counts:add('done', 1) end } }

function bench.flows.sleeper(flow)
  flow.step('count', function(ctx) ctx.db.counts:add('asleep', 1) end)
  flow.sleep '1d'
end

function bench.commands.order(ctx) ctx.task('empty') end

function bench.commands.start(ctx, key) ctx.start('sleeper', key) end

function bench.queries.done(ctx) return ctx.db.counts:get 'done' or 0 end

function bench.queries.asleep(ctx) return ctx.db.counts:get 'asleep' or 0 end

return bench
