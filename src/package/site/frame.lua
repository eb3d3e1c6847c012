-- package/site/frame.lua: reads the page of a recording, and prints its title and one frame of it as SVG, in JSON for build.py.
--
-- The frame is the moment of the last prompt, at which a demo has caused its fault and has not yet repaired it.
local animation, json = require 'tools.cluster.animation', require 'tidelock.json'

local file = assert(io.open(arg[1]))
local recording = file:read '*a':match 'id="recording">\n(.-)\n</script>'
file:close()

-- A card of the gallery has its own title and sentence, so the frame has no captions.
local lines, shown = {}, nil
for text in recording:gmatch '[^\n]+' do
  local line = assert(json.decode(text))
  if line.what ~= 'step' and line.what ~= 'note' then lines[#lines + 1] = line end
  if line.kind == 'prompt' then shown = #lines end
end
for i = #lines, (shown or #lines) + 1, -1 do lines[i] = nil end
local title = lines[1].title
lines[1].title = ''

-- Without its animations, the picture shows its last frame. The card draws the background and the border.
local svg = animation.svg(lines):gsub('<animate .-/>', ''):gsub('<rect class="back" .-/>', '')
print(json.encode { title = title, svg = svg })
