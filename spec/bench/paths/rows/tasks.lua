-- tasks.lua: the CPU time of a node for a task and for a step of a flow, each beside the same work in its cheaper form.
local expect, measure, server_side = require 'expect', require 'measure', require 'server_side'

local FLOWS, PATIENCE_S = 10, 120

---@param node paths.node
---@param count integer of tasks or flows
local function wait_until_done(node, count)
  expect(count, measure.wait('all are done', PATIENCE_S, function()
    local done = assert(node.client:query 'paths.done')
    return done >= count and done
  end))
end

--- This process is the worker.
---@param node paths.node
---@param concurrency integer
---@param count integer tasks in each order
---@return paths.side
local function tasks(node, concurrency, count)
  return server_side(node, function()
    assert(node.client:call('paths.order', count))
    local handled = 0
    node.client:work('paths.echo', function(input)
      handled = handled + 1
      return input
    end, { concurrency = concurrency, stop = function() return handled >= count end })
    wait_until_done(node, count)
  end, count)
end

---@param node paths.node
---@param steps integer of each flow
---@return paths.side
local function flows(node, steps)
  return server_side(node, function()
    assert(node.client:call('paths.start', FLOWS, steps))
    wait_until_done(node, FLOWS)
  end, FLOWS * steps)
end

---@param inputs paths.inputs
---@return paths.row[]
return function(inputs)
  local count, steps = inputs.size(200), inputs.size(500)
  return {
    {
      work = 'a task at concurrency 1',
      peer = 'concurrency 64',
      start = function(s) return tasks(s:node(), 1, count), tasks(s:node(), 64, 10 * count) end,
    },
    {
      work = ('a step of a flow of %d sleeps'):format(steps),
      peer = 'a flow of 5',
      start = function(s) return flows(s:node(), steps), flows(s:node(), 5) end,
    },
  }
end
