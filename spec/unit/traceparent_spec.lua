local core, seeds = require 'spec.support.core', require 'spec.support.seeds'
local ffi = require 'ffi'
local C = core.load('wire/traceparent.h')

local TRACE, PARENT = '4bf92f3577b34da6a3ce929d0e0e4736', '00f067aa0ba902b7'
local SAMPLED = '00-' .. TRACE .. '-' .. PARENT .. '-01'

-- Returns the traceparent as the node passes it on, or nil.
local function read(text)
  local exact, out = ffi.new('uint8_t[?]', #text), ffi.new('struct buffer')
  ffi.copy(exact, text, #text)
  local context = C.traceparent_read(ffi.new('struct slice', exact, #text))
  if context.parent == 0 then return nil end
  C.traceparent_pack(out, context)
  local packed = ffi.string(out.data, out.size)
  C.buffer_close(out)
  return packed:sub(3)
end

-- The grammar of the recommendation.
local function model(text)
  local function hex(count) return '(' .. ('[0-9a-f]'):rep(count) .. ')' end
  local version, trace, parent, flags, rest = text:match('^' .. table.concat({ hex(2), hex(32), hex(16), hex(2) }, '%-') .. '(.*)$')
  if not version or version == 'ff' or rest ~= '' and (version == '00' or rest:sub(1, 1) ~= '-') then return nil end
  return trace:find '[^0]' and parent:find '[^0]' and ('00-%s-%s-0%d'):format(trace, parent, tonumber(flags, 16) % 2) or nil
end

describe('a traceparent', function()
  it('is passed on in version 00, without unknown flags and fields', function()
    for _, text in ipairs { SAMPLED, SAMPLED:sub(1, -3) .. '09', 'cc' .. SAMPLED:sub(3), 'cc' .. SAMPLED:sub(3) .. '-future' } do
      assert.equal(SAMPLED, read(text), text)
    end
    assert.equal(SAMPLED:sub(1, -3) .. '00', read(SAMPLED:sub(1, -3) .. '02'))
  end)

  it('is ignored if it is invalid', function()
    for _, text in ipairs { '', SAMPLED:sub(1, -2), SAMPLED .. '-', SAMPLED:upper(), 'ff' .. SAMPLED:sub(3), 'cc' .. SAMPLED:sub(3) .. '0',
      (SAMPLED:gsub(TRACE, ('0'):rep(32))), (SAMPLED:gsub(PARENT, ('0'):rep(16))) } do
      assert.is_nil(read(text), text)
    end
  end)

  it('is read as the grammar says after random changes', function()
    local starts = { SAMPLED, 'fe' .. SAMPLED:sub(3) .. '-x', '00-' .. ('0'):rep(31) .. '1-' .. ('0'):rep(15) .. '1-01' }
    local rounds, valid = seeds.some(200000), 0
    math.randomseed(1)
    for round = 1, rounds do
      local text = starts[round % #starts + 1]
      for _ = 1, math.random(3) do
        local at, pick = math.random(#text + 1), math.random(12)
        local new = pick > 10 and string.char(math.random(0, 255)) or ('0019af-g/:'):sub(pick, pick)
        text = text:sub(1, at - 1) .. (math.random(10) > 1 and new or '') .. text:sub(at + (math.random(10) > 1 and 1 or 0))
      end
      local expected = model(text)
      if read(text) ~= expected then error(('%q is not read as %s'):format(text, expected)) end
      valid = valid + (expected and 1 or 0)
    end
    assert.is_true(valid > rounds / 10 and valid < rounds * 0.9)
  end)
end)
