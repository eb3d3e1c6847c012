-- The README's animation has no error and no text that is cut off, and neither has a new one.
local P = require 'spec.support.processes'

local ROOM = 720 -- pixels between the margins
local CAPTION_PIXELS, NOTE_PIXELS = 14.4, 9 -- of an average character in DejaVu Sans, a wide system font

local function check(svg)
  for attributes, text in svg:gmatch '<text([^>]*)>([^<]*)' do
    assert.falsy(text:find '%u%u%u%u' or text:find 'script failed', text)
    assert.falsy(text:find '…' or text:find '%.%.%.$', text)
    local pixels = attributes:find 'caption' and CAPTION_PIXELS or NOTE_PIXELS
    assert.is_true(#text * pixels <= ROOM, text)
  end
end

describe('an animation', function()
  local p
  before_each(function() p = P.new(0) end)
  after_each(function() p:close() end)

  local function draw(source)
    p:says(('run --mode sim --seed 1 %s %s'):format(p:write('talk.lua', "local c = require 'tidelock.cluster' "
      .. "{ title = 'A talk', machines = { kv = 'examples/kv.lua' } }\n" .. source .. '\nc:report { svg = arg[1] }'), p:path 'talk.svg'), 0)
    return p:read 'talk.svg'
  end

  it('in the README has neither an error nor a text that is cut off', function()
    local svg = select(2, P.sh 'cat examples/demos/failover.svg')
    assert.matches('>Verdict: ', svg)
    check(svg)
  end)

  it('wraps its texts, and is blank until a node has the service', function()
    local svg = draw [[
      c:show('kv.count')
      c:step(('a long caption '):rep(8) .. 'ends')
      c:note(('a long note '):rep(15) .. ('x'):rep(100))
      c:wait_equal()
      c:kill(2)
      c:sleep(500)
      c:start(2)
      for i = 1, 30 do c:note('%d', i) c:sleep(10) end]]
    check(svg)
    assert.matches('ends<', svg)
  end)

  it('shows that a service is gone', function()
    assert.matches('UNKNOWN_COMMAND', draw "c:show('kv.count') c:wait_equal() c:sleep(200) assert(c:undeploy('kv')) c:sleep(500)")
  end)
end)
