-- One task for each driver. The spec replaces MOUNT and OPTIONS. `ended` lists how the tasks of a driver ended, by their numbers.
-- With the option `progress = true`, `heard` has the latest progress of a task.
local tasks = {}
for _, name in ipairs { 'asyncio', 'command', 'javascript', 'lua', 'openresty', 'python' } do
  tasks[name] = { --[[OPTIONS]] }
  tasks[name].progress = tasks[name].progress and function(ctx, input, value)
    local before = ctx.db.heard:get { name, input.n }
    ctx.db.heard:put({ name, input.n }, { value = value, calls = (before and before.calls or 0) + 1 })
  end
  tasks[name].done = function(ctx, input, result, err)
    if type(result) == 'string' and #result > 100 then result = #result end
    ctx.db.ended:insert({ name, input.n }, err and { code = err.code, definite = err.definite, data = err.data } or { result = result })
  end
end

return { name = 'MOUNT', version = 1, state = { ended = 'map', heard = 'map', ballast = 'map' }, tasks = tasks,
  commands = {
    order = { args = 'inputs:any', run = function(ctx, inputs)
      local ids = {}
      for name in pairs(tasks) do
        for n, input in ipairs(inputs) do
          input.n, input.marker = input.n or n, input.lose and ('lose-once-MOUNT_%s_%d;'):format(name, n)
          local id = ctx.task(name, input)
          ids[name] = ids[name] or id
        end
      end
      return ids
    end },
    cancel = function(ctx, ids)
      for _, id in pairs(ids) do assert(ctx.cancel_task(id)) end
    end,
    fill = function(ctx, rows)
      for _ = 1, rows do ctx.db.ballast:put(ctx.db.ballast:len() + 1, ('x'):rep(20000)) end
    end,
    empty = function(ctx) ctx.db.ballast:clear(ctx.all) end,
  },
  queries = {
    heard = { args = 'name n:int', run = function(ctx, name, n) return ctx.db.heard:get { name, n } or {} end },
    ended = { args = 'name', run = function(ctx, name)
      local list = {}
      for _, outcome in ctx.db.ended:pairs { name, ctx.all } do list[#list + 1] = outcome end
      return list
    end },
  } }
