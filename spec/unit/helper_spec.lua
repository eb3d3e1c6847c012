-- The quick assertions of spec/support/helper.lua judge as luassert does.
describe('an assertion', function()
  local circle, other_circle = {}, {}
  circle.next, other_circle.next = circle, other_circle
  local function values()
    return { n = 15, nil, false, true, 0, 0 / 0, '0', {}, { 1 }, { 1, 2 }, { a = false }, { a = { b = 1 } }, { a = { b = 2 } },
      setmetatable({}, { __index = { 1 } }), circle, other_circle }
  end

  it('holds where that of luassert holds, and fails with its message at the line of the spec', function()
    local these, those, failed = values(), values(), 0
    for _, name in ipairs { 'equal', 'same', 'is_true' } do
      assert(rawget(assert, name), 'busted runs without spec/support/helper.lua: use make spec')
      for i = 1, these.n do
        for j = 1, those.n do
          local function by(judge)
            local ok, why = pcall(function() judge[name](these[i], those[j]) end)
            return ok, tostring(why)
          end
          local ok, message = by(assert)
          local wanted, wanted_message = by(assert.state())
          assert(ok == wanted and message == wanted_message, ('%s, values %d and %d: %s'):format(name, i, j, message))
          failed = failed + (ok and 0 or 1)
        end
      end
    end
    assert(failed > 600, failed)
  end)

  it('fails where a value is left out', function()
    assert.has_error(function() assert.equal(nil) end)
    assert.has_error(function() assert.same(nil) end)
    assert.has_error(function() assert.is_true() end)
  end)
end)
