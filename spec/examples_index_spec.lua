-- examples/README.md describes each example, and links to nothing else.
local P = require 'spec.support.processes'

local function links(text)
  local set = {}
  for path in text:gmatch '%]%(([^)]+)%)' do set[path] = true end
  return set
end

describe('the index of the examples', function()
  local file = assert(io.open 'examples/README.md')
  local index = file:read '*a'
  file:close()
  local _, listing = P.sh "cd examples && find * -type f ! -name '.*' ! -name README.md ! -name '*.svg' ! -name '*.png' ! -name '*.pyc'"

  it('has a row for each file, or for the file that a spec tests', function()
    local described, missing = links((index:gsub('\n[^|\n][^\n]*', ''))), {}
    for path in listing:gmatch '[^\n]+' do
      local subject = path:gsub('^spec/(.*)_spec%.lua$', '%1.lua')
      if not described[subject] then missing[#missing + 1] = path end
    end
    assert.truthy(listing:find('poll.lua', 1, true))
    assert.same({}, missing)
  end)

  it('begins with services about which `check` has nothing to say', function()
    local p = P.new(0)
    finally(function() p:close() end)
    for _, name in ipairs { 'poll', 'guests', 'quest' } do assert.equal('', p:says(('check examples/%s.lua'):format(name), 0)) end
  end)

  it('links only to files that exist', function()
    local linked = links(index)
    for path in listing:gmatch '[^\n]+' do linked[path] = nil end
    assert.same({}, linked)
  end)
end)
