-- Decimals with many digits, wherever a service receives one.
local machine = require 'spec.support.machine'

local source = [[
local json = require 'tidelock.json'
local _, loaded = pcall(json.decode, '0.' .. ('3'):rep(62))
return { name = 't', version = 1, commands = {
  loaded = function() return loaded end,
  decode = function(_, s) return json.decode(s) end,
  json = { args = 'value:json', run = function(_, value) return value end },
  number = { args = 'value:number', run = function(_, value) return value end },
} }]]

local function third(length) return '0.' .. ('3'):rep(length - 2) end

describe('a long decimal', function()
  local m, old = machine.new { t = source }, machine.new { t = source, runtime = 2 }

  for _, name in ipairs { 't.decode', 't.json', 't.number' } do
    it('is rounded to the nearest number by ' .. name, function()
      assert.equal(1 / 3, m:call(name, third(64)))
      assert.equal(1 / 3, m:call(name, third(1100)))
      local halfway = '1.00000000000000011102230246251565404236316680908203125' .. ('0'):rep(1000) -- between 1 and the next double
      assert.equal(1, m:call(name, halfway))
      assert.equal(1 + 2 ^ -52, m:call(name, halfway .. '1'))
      assert.is_nil((m:call(name, third(1101))))
      assert.is_nil((m:call(name, ('1'):rep(70))))
      assert.is_true(m:cost(name, third(1100)) >= m:cost(name, third(3)) + 1100 / 16 - 1)
    end)

    it('is refused by ' .. name .. ' under runtime 2', function()
      assert.equal(1 / 3, old:call(name, third(63)))
      for _, length in ipairs { 64, 1101 } do assert.matches('2^53', select(2, old:call(name, third(length))).message, 1, true) end
    end)
  end

  it('is refused with the limit in JSON', function()
    assert.matches('more than 1,100 characters.*%(column 2%)', select(2, m:call('t.decode', '[' .. third(1101) .. ']')).message)
  end)

  it('is accepted while the module loads', function()
    assert.equal(1 / 3, m:call 't.loaded')
    assert.matches('2^53', old:call 't.loaded'.message, 1, true)
  end)
end)
