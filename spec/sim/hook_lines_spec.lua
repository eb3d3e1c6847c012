-- What the recording tells of services, policies and formats, on virtual time.
local hook_lines = require 'spec.support.hook_lines'

describe('hook lines on virtual time', function()
  for _, case in ipairs(hook_lines.cases) do
    it(case.title, function() assert.equal(case.said, hook_lines.play('run --mode sim', case.code)) end)
  end

  it('go on after a restore, whose log repeats indexes', function()
    assert.equal('shop prints: before\nshop prints: after\n', hook_lines.play('run --mode sim', [[
      assert(c:snapshot(1))
      for i = 1, 20 do c:call('kv.set', 'a', i) end
      c:call('shop.say', 'before')
      c:restore(1)
      c:call('shop.say', 'after')
      list 'print']]))
  end)

  it('outlast the setup of a talk', function()
    assert.equal('150\n', hook_lines.play('run --mode sim', "c:call('shop.flood', 150) print(#lines 'print')"))
  end)

  it('are thinned by what they tell', function()
    assert.equal('true\t2\n', hook_lines.play('run --mode sim', [[
      c:call('shop.hold', 'B3')
      for _ = 1, 60 do
        c:call('shop.flood', 20)
        c:sleep(1000)
      end
      print(#lines 'print' <= 1000, #lines 'timer')]]))
  end)

  it('change neither the transcript with its digests, nor the charges', function()
    local function play(record)
      return hook_lines.play('sim --trace', [[
        c:call('shop.hold', 'B3')
        c:call('shop.flood', 250)
        c:call 'shop.refuse'
        assert(c:deploy(DIR .. 'policy.lua', { kind = 'policy' }))
        c:sleep(2000)
        assert((#lines 'hook' > 0) == RECORD)
        assert(c:call('tidelock.limits', 'budget', 100000))
        local fits, fails = 0, 2 ^ 17
        while fits + 1 < fails do
          local rounds = (fits + fails) / 2
          if c:call('shop.burn', rounds) then fits = rounds else fails = rounds end
        end
        assert(fits > 0 and fails < 2 ^ 17, 'the search has not found the end of the budget')]], ([[
        local RECORD = %s
        local function open(options)
          options.world = { record = RECORD }
          return require 'tidelock.cluster'.open_prepared(options)
        end
        ]]):format(record))
    end
    local recorded = play(true)
    assert.truthy(recorded:find '"digest"')
    assert.is_true(recorded == play(false))
  end)
end)
