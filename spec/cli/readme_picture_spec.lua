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

--- Returns the shapes that are visible when the one that contains `text` appears, joined.
local function frame_with(svg, text)
  local function appearance(shape) return tonumber(shape:match 'values="none;[^"]*" keyTimes="0;([^;"]+)' or 0) end
  local moment, visible = appearance(svg:match('[^\n]*' .. text)), {}
  for shape in svg:gmatch '[^\n]+' do
    local next_value, display = (shape:match 'values="([^"]*)"' or ''):gmatch '%a+', 'inline'
    for time in (shape:match 'keyTimes="([^"]*)"' or ''):gmatch '[^;]+' do
      if tonumber(time) <= moment then display = next_value() end
    end
    visible[#visible + 1] = display == 'inline' and shape or nil
  end
  return table.concat(visible)
end

describe('an animation', function()
  local p
  before_each(function() p = P.new(0) end)
  after_each(function() p:close() end)

  local function draw(source, nodes)
    p:says(('run --mode sim --seed 1 %s %s'):format(p:write('talk.lua', "local c = require 'tidelock.cluster' "
      .. ("{ title = 'A talk', nodes = %d, machines = { kv = 'examples/kv.lua' } }\n"):format(nodes or 3)
      .. source .. '\nc:report { svg = arg[1] }'), p:path 'talk.svg'), 0)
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

  it('shows a step with its effect, and no answer of a wiped node', function()
    local svg = draw [[
      c:show('kv.get', 'colour')
      assert(c:call('kv.set', 'colour', 'green'))
      c:sleep(500)
      local leader = c:leader()
      c:step('The leader dies', function() leader:kill() end)
      c:step('It loses its disk', function() c:wipe(leader) end)
      c:prompt('Next, it restarts')
      c:sleep(500)]]
    assert.matches('class="node down"', frame_with(svg, 'The leader dies'))
    assert.equal(3, select(2, frame_with(svg, 'The leader dies'):gsub('green', '')))
    assert.equal(2, select(2, frame_with(svg, 'It loses its disk'):gsub('green', '')))
  end)

  it('shows the answer of a wiped node again after a restore', function()
    local svg = draw [[
      c:show('kv.get', 'colour')
      assert(c:call('kv.set', 'colour', 'green'))
      c:sleep(500)
      local follower = c:node(c:leader().id % 3 + 1)
      follower:kill()
      c:wipe(follower)
      assert(c:restore(c:leader()))
      c:sleep(2000)
      c:step('All have it', function() c:sleep(500) end)]]
    assert.equal(3, select(2, frame_with(svg, 'All have it'):gsub('green', '')))
  end)

  for _, nodes in ipairs { 3, 5, 7 } do
    it(('has its clock below the answers of %d nodes'):format(nodes), function()
      local svg = draw("c:show('kv.get', 'a') assert(c:call('kv.set', 'a', 'a long answer')) c:sleep(500)", nodes)
      local clock, lowest = tonumber(svg:match 'y="(%d+)">[%d.]+ s<'), 0
      for y in svg:gmatch 'y="(%d+)">[^<]*a long answer' do lowest = math.max(lowest, tonumber(y)) end
      assert.is_true(lowest > 0 and lowest + 16 <= clock, lowest)
      assert.is_true(clock < tonumber(svg:match 'height="(%d+)"'))
    end)
  end

  it('shows that a service is gone', function()
    assert.matches('UNKNOWN_COMMAND', draw "c:show('kv.count') c:wait_equal() c:sleep(200) assert(c:undeploy('kv')) c:sleep(500)")
  end)
end)
