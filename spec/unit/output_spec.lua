-- Connections send their own bytes and shared blocks in the order in which they were queued (src/net/socket/output.h), against a plain model.
local core = require 'spec.support.core'
local ffi = core.ffi
local C = core.load('net/socket/output.h')

local function run(seed)
  math.randomseed(seed)
  local blocks, outputs, expected = ffi.new('struct output_blocks'), {}, {}
  for i = 1, 3 do outputs[i], expected[i] = ffi.new('struct output'), '' end
  for step = 1, 300 do
    local i, action = math.random(3), math.random(5)
    local output = outputs[i]
    if action == 1 then
      local text = ('own %d;'):format(step)
      C.buffer_append(output.own, text, #text)
      expected[i] = expected[i] .. text
    elseif action == 2 then
      local key, form = ffi.new('struct output_key', 0, math.random(3) * 256), math.random(2) -- all in one bucket
      local text = ('block %d in form %d;'):format(tonumber(key.low), form)
      if not C.output_append_block(output, blocks, key, form) then
        local start = output.own.size
        C.buffer_append(output.own, text, #text)
        C.output_make_block(output, start, blocks, key, form)
      end
      assert.is_true(C.output_has_block(blocks, key))
      expected[i] = expected[i] .. text
    elseif action == 3 then
      C.output_trim(output, 0)
    elseif expected[i] ~= '' then
      local next = C.output_next(output, nil)
      local size = math.min(tonumber(next.size), math.random(30))
      assert(size > 0 and ffi.string(next.data, size) == expected[i]:sub(1, size), ('seed %d, step %d'):format(seed, step))
      C.output_sent(output, size)
      expected[i] = expected[i]:sub(size + 1)
    end
    assert.equal(#expected[i], tonumber(C.output_pending(output)))
  end
  for _, output in ipairs(outputs) do C.output_close(output) end
  assert.equal(0, tonumber(blocks.bytes))
end

describe('the output of connections', function()
  it('keeps own bytes and shared blocks in order, and frees each block with its last reference', function()
    for seed = 1, 20 do run(seed) end
  end)
end)
