-- Answers that become known in any order leave in the order of their requests (src/net/client/ordered.h), against a plain model.
local core = require 'spec.support.core'
local ffi = core.ffi
local C = core.load('net/client/ordered.h')

local function write(buffer, text) C.buffer_append(buffer, text, #text) end

-- One run: requests come and answers are written in parts, in an order that `random` draws.
local function run(random, steps)
  local ordered, output = ffi.new('struct ordered'), ffi.new('struct buffer')
  local open, parts = {}, {}
  local function check()
    local expected, waiting = {}, 0
    for place = 1, #parts do
      expected[#expected + 1] = table.concat(parts[place])
      if not parts[place].complete then
        for later = place + 1, #parts do waiting = waiting + #table.concat(parts[later]) end
        break
      end
    end
    assert.equal(table.concat(expected), core.buffer_text(output))
    assert.equal(waiting, tonumber(ordered.bytes))
  end
  for step = 1, steps do
    if #open == 0 or random(3) == 1 then
      local place = C.ordered_begin(ordered)
      parts[#parts + 1] = { place = place }
      open[#open + 1] = #parts
    else
      local at = random(#open)
      local answer = parts[open[at]]
      local text = ('%d.%d;'):format(open[at], step)
      write(C.ordered_at(ordered, answer.place, output), text)
      answer[#answer + 1] = text
      answer.complete = random(3) > 1
      C.ordered_written(ordered, answer.place, answer.complete, output)
      if answer.complete then table.remove(open, at) end
      check()
    end
  end
  C.ordered_close(ordered)
  C.buffer_close(output)
  return #parts
end

describe('answers in order', function()
  it('leave in the order of the requests, complete or in parts, whatever is known first', function()
    local requests = 0
    for seed = 1, 100 do requests = requests + run(core.random(seed), 120) end
    assert(requests > 2000)
  end)

  it('cost no copy when each is written in its turn', function()
    local ordered, output = ffi.new('struct ordered'), ffi.new('struct buffer')
    for _ = 1, 100 do
      local place = C.ordered_begin(ordered)
      assert(C.ordered_at(ordered, place, output) == output)
      C.ordered_written(ordered, place, true, output)
    end
    assert.equal(4, tonumber(ordered.capacity))
    C.ordered_close(ordered)
  end)
end)
