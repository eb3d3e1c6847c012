-- `tidelock check` on the ways to remove a field with map:patch.
local checker = require 'spec.support.checker'

teardown(checker.close)

local function check(body)
  return checker.check(checker.write('m.lua',
    "return { name = 'm', version = 1, state = { rows = 'map' }, commands = { go = function(ctx, id)\n"
    .. body .. '\nend } }\n'))
end

describe('tidelock check', function()
  it('reports a literal nil in the fields of patch', function()
    local status, said = check [==[
ctx.db.rows:patch(id, { a = nil })
local rows = ctx.db.rows -- it's "quoted"
rows:patch({ id, ')' }, { x = { 1, 2 }, y = tostring(id); b = nil, z = "\"}" })
rows:patch(id, { --[[ ) ]]
  ['c'] = nil, -- }
})
rows:patch(id, {}, { unset = 'd' })
rows:patch(id, {}, { remove = 5 })
return rows:patch(id, { e=nil })]==]
    local function mistake(line, field)
      return ("m.lua:%d: patch: `%s = nil` does nothing, because a Lua table cannot hold nil; write patch(key, fields, { remove = '%s' })\n")
        :format(line, field, field)
    end
    assert.equal(mistake(2, 'a') .. mistake(4, 'b') .. mistake(5, 'c') .. "m.lua:8: patch: there is no option 'unset'; there is remove\n"
      .. 'm.lua:9: patch: the option remove must be a field name or a list of them, and is a number\n' .. mistake(10, 'e'), said)
    assert.equal(1, status)
  end)

  it('accepts remove, and any other nil', function()
    assert.same({ 0, '' }, { check [==[
ctx.db.rows:put(id, { a = nil, b = 1 })
ctx.db.rows:patch(id, {}, { remove = 'a' }) -- ctx.db.rows:patch(id, { a = nil })
ctx.db.rows:patch(id, { a = id == 1 and 2 or nil, b = id == nil, c = { d = nil }, e = ', f = nil,', g = [[, h = nil,]] }, { remove = { 'a' } })
local other = { patch = function() end }
other:patch(id, { a = nil })]==] })
  end)
end)
