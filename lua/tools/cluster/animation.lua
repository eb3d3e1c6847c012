-- tools/cluster/animation.lua: turns a recording into a small animated SVG without scripts, for places that allow only images.
--
-- The run is sampled as frames. A frame is a list of shapes, and each distinct shape is written once, with the times when it is visible.
local escape, states = require 'internal.escape', require 'tools.cluster.terminal_view'

local animation = {}

local WIDTH, HEIGHT, RADIUS = 760, 360, 27 -- pixels; the radius is that of a node
local CLOCK_ROOM = 48 -- pixels below the baseline of the last node's row, for a long answer and the clock
local FRAMES, FRAME_MS = 40, 150 -- evenly spaced frames, and how long each is shown
local CAPTIONS_MAX, CAPTION_MS, END_MS = 20, 1500, 3000 -- steps and notes that get a frame of their own, and the time to read them
-- Characters that fit in a line, also in a wide font, and the pixels between lines.
local CAPTION = { attributes = ' class="caption"', columns = 50, height = 28 }
local NOTE = { attributes = '', columns = 80, height = 22 }
local ROWS_MAX = 6 -- of a caption, and of a note

local STYLE = [[
svg{--back:#fff;--text:#1b1f24;--soft:#59636e;--line:#d5dae0;--link:#0a5bb5;--good:#1a6e34;--bad:#b3261e;--wait:#a3620a;
font:16px system-ui,sans-serif;fill:var(--text)}
@media(prefers-color-scheme:dark){svg{--back:#1c2024;--text:#e3e6ea;--soft:#9ba5b0;--line:#414851;--link:#7db8ff;--good:#67cf85;
--bad:#ff9a90;--wait:#e5aa45}}
.back{fill:var(--back);stroke:var(--line)}.caption{font-size:22px;font-weight:700}.soft{fill:var(--soft);font-size:14px}
line{stroke:var(--soft);stroke-width:1.5}.cut{stroke:var(--bad);stroke-dasharray:3 6}
.node{text-anchor:middle;font-size:14px;--tone:var(--soft)}.node circle{fill:var(--back);stroke:var(--tone);stroke-width:2}
.id{font-size:19px;font-weight:700}.term{font-size:11px}.role{fill:var(--tone)}
.leader{--tone:var(--good)}.leader circle{fill:var(--good)}.leader .id,.leader .term{fill:var(--back)}.leader .role{font-weight:700}
.candidate,.pre-candidate,.paused{--tone:var(--wait)}.down{--tone:var(--bad)}.down circle,.learner circle,.removed circle{stroke-dasharray:5 4}
.right{text-anchor:end}.right path{fill:var(--link)}.right .open{fill:var(--wait)}.answer{fill:var(--link);font-weight:700}
.long{font-size:12px}.off{opacity:.45}]]

local entities = { ['&'] = '&amp;', ['<'] = '&lt;', ['>'] = '&gt;', ['"'] = '&quot;' }

--- Returns a value as XML text of at most `most` characters.
---@param value any
---@param most integer
---@return string
local function xml(value, most)
  local text, count = escape.line(value):gsub('\239\191[\190\191]', '?'), 0 -- XML forbids U+FFFE and U+FFFF
  for at in text:gmatch '()[^\128-\191]' do
    count = count + 1
    if count == most and text:find('[^\128-\191]', at + 1) then text = text:sub(1, at - 1) .. '…' break end
  end
  return (text:gsub('[&<>"]', entities))
end

--- Breaks a text into lines of XML, between words if it can.
---@param value any
---@param columns integer
---@return string[]
local function wrap(value, columns)
  local rest, rows = escape.line(value), {}
  while #rows < ROWS_MAX - 1 do
    local longer = rest:match('^' .. ('[^\128-\191][\128-\191]*'):rep(columns + 1))
    if not longer then break end
    local row = longer:match '^(.*%S) ' or longer:match '^(.*)[^\128-\191]'
    rows[#rows + 1] = xml(row, columns)
    rest = rest:sub(#row + 1):gsub('^ +', '')
  end
  rows[#rows + 1] = xml(rest, columns)
  return rows
end

--- Returns the caption and the note as shapes.
---@param state table
---@param top integer the picture's upper edge
---@return string[] shapes
---@return integer extra how many pixels they need beyond one line each
local function draw_heading(state, top)
  local shapes, y = {}, top + 36
  for _, part in ipairs { { state.step, CAPTION }, { state.note, NOTE } } do
    local style, texts = part[2], {}
    for i, row in ipairs(wrap(part[1], style.columns)) do
      texts[i] = ('<text%s x="20" y="%d">%s</text>'):format(style.attributes, y, row)
      y = y + style.height
    end
    shapes[#shapes + 1] = table.concat(texts)
  end
  return shapes, y - top - 36 - CAPTION.height - NOTE.height
end

--- Places the nodes on a circle, like src/web/picture.js.
---@param count integer
---@return { x: integer, y: integer }[]
local function places_of(count)
  local radius, lowest, places = count > 4 and 100 or 85, -math.cos(2 * math.pi * math.floor(count / 2) / count), {}
  for id = 1, count do
    local angle = 2 * math.pi * (id - 1) / count
    places[id] = { x = math.floor(165.5 + radius * math.sin(angle)), y = math.floor(212.5 + radius * ((1 - lowest) / 2 - math.cos(angle))) }
  end
  return places
end

---@param state table of terminal_view.picture(), with `removed` ids
---@param id integer
---@return string? role nil if the node has not run yet
local function role_of(state, id)
  local node = state.nodes[id]
  if not node or not node.role then return nil end
  if state.removed[id] then return 'removed' end
  return states.role_of(state, id)
end

--- Returns the links and the nodes as two lists of shapes.
---@param state table
---@param places table[]
---@return string[], string[]
local function draw_cluster(state, places)
  local links, nodes, cut = {}, {}, {}
  for _, link in ipairs(state.cut) do cut[math.min(link[1], link[2]) .. ' ' .. math.max(link[1], link[2])] = true end
  for id, at in ipairs(places) do
    local role = role_of(state, id)
    for other = 1, role and role ~= 'removed' and id - 1 or 0 do
      links[#links + 1] = (role_of(state, other) or 'removed') ~= 'removed' and ('<line%s x1="%d" y1="%d" x2="%d" y2="%d"/>')
        :format(cut[other .. ' ' .. id] and ' class="cut"' or '', at.x, at.y, places[other].x, places[other].y) or nil
    end
    nodes[#nodes + 1] = role and ('<g class="node %s" transform="translate(%d %d)%s"><circle r="%d"/><text class="id" y="1">%d</text>'
      .. '<text class="term" y="15">term %d</text><text class="role" y="%d">%s</text></g>')
      :format(xml(role:match '%S*', 20), at.x, at.y, #places > 6 and ' scale(.7)' or '', RADIUS, id, state.nodes[id].term or 0,
        at.y < 211 and -RADIUS - 7 or RADIUS + 16, xml(role, 20))
  end
  return links, nodes
end

---@param id integer
---@param count integer of nodes
---@return integer y the baseline of the node's row; for id 0, that of the headings
local function row_y(id, count) return math.floor(217 + (id - count / 2) * math.min(44, 240 / count)) end

--- Returns one shape with each node's log, commit index and answer to the first pinned query.
---@param state table
---@param count integer of nodes
---@param longest integer the end of the longest log of the run
---@return string
local function draw_logs(state, count, longest)
  local rows = {}
  for id = 1, count do
    local node, y = state.nodes[id], row_y(id, count)
    if node and node.last then
      local committed, stored = math.ceil(170 * node.commit / longest), math.ceil(170 * node.last / longest)
      local answer = node.answers[1] and ('<text class="answer" x="740" y="%d">%s</text>'):format(y, xml(node.answers[1], 9))
      if answer and #node.answers[1] > 9 then
        answer = ('<text class="answer long" x="740" y="%d">%s</text>'):format(y + 13, xml(node.answers[1], 44))
      end
      local row = ('<path d="M395 %dh%dv-12H395"/>%s<text x="635" y="%d">%d</text>%s'):format(y, committed,
        stored > committed and ('<path class="open" d="M%d %dH%dv-12H%d"/>'):format(395 + committed, y, 395 + stored, 395 + committed) or '',
        y, node.commit, answer or '')
      rows[#rows + 1] = (node.role == 'down' or state.removed[id]) and '<g class="off">' .. row .. '</g>' or row
    end
  end
  return '<g class="right">' .. table.concat(rows) .. '</g>'
end

--- Plays the lines, and calls frame(state, at, ms) for each frame, where `ms` is how long to show it.
--- A step's title announces what happens next, so its long frame comes at its end: before the next step, note or prompt.
---@param lines table[]
---@param frame fun(state: table, at: number, ms: number)
local function sample(lines, frame)
  local state = states.picture() --[[@as table]]
  local interval, taken, captions = math.max(1, lines[#lines].at) / FRAMES, 0, 0
  local is_step_unread = false
  local function pause(at)
    captions = captions + 1
    if captions <= CAPTIONS_MAX then frame(state, at, CAPTION_MS) end
  end
  state.removed, state.step, state.note = {}, lines[1].title, ''
  for _, line in ipairs(lines) do
    while (taken + 1) * interval < line.at do
      taken = taken + 1
      frame(state, taken * interval, FRAME_MS)
    end
    local members, what = state.members, line.kind == 'script' and line.what or line.kind
    if is_step_unread and (what == 'step' or what == 'note' or what == 'prompt') then
      pause(line.at)
      is_step_unread = false
    end
    states.update(state, line)
    for id in pairs(line.kind == 'members' and members or {}) do state.removed[id] = not state.members[id] end
    if what == 'step' then
      state.step, state.note, is_step_unread = line.text, '', true
    elseif what == 'note' then
      state.note = line.text
      pause(line.at)
    elseif what == 'ended' and not line.ok then state.step, state.note = 'The script failed', line.text or '' end
  end
  frame(state, lines[#lines].at, END_MS)
end

--- Returns a shape with the animation that shows it. A viewer without animations shows the last frame.
---@param shape string
---@param times number[] when it appears, disappears, appears, and so on
---@param total number
---@return string
local function animate(shape, times, total)
  if times[1] == 0 and times[2] == total then return shape end
  local keys, values = { times[1] > 0 and '0' or nil }, { times[1] > 0 and 'none' or nil }
  for i, time in ipairs(times) do
    if time < total then keys[#keys + 1], values[#values + 1] = ('%.4g'):format(time / total), i % 2 == 1 and 'inline' or 'none' end
  end
  return ('<g%s><animate attributeName="display" calcMode="discrete" values="%s" keyTimes="%s" dur="%gs" repeatCount="indefinite"/>%s</g>')
    :format(times[#times] < total and ' display="none"' or '', table.concat(values, ';'), table.concat(keys, ';'), total / 1000, shape)
end

--- Returns the text of an SVG file.
---@param lines table[] a recording, whose `cluster` line has a title
---@return string
function animation.svg(lines)
  local count, longest, label = lines[1].nodes, 1, nil
  for _, line in ipairs(lines) do
    if line.kind == 'progress' then longest = math.max(longest, line.last) elseif line.kind == 'pin' then label = label or line.label end
  end
  local extra = 0 -- the picture grows upwards, to fit its tallest heading
  sample(lines, function(state) extra = math.max(extra, (select(2, draw_heading(state, 0)))) end)
  local bottom = math.max(HEIGHT, row_y(count, count) + CLOCK_ROOM)
  local places, layers, times, total = places_of(count), { {}, {}, {} }, {}, 0
  sample(lines, function(state, at, ms)
    local links, nodes = draw_cluster(state, places)
    local texts = draw_heading(state, -extra)
    local clock = ('<text class="soft right" x="740" y="%d">%.1f s</text>'):format(bottom - 15, at / 1000)
    texts[#texts + 1] = draw_logs(state, count, longest) .. clock
    for layer, shapes in ipairs { links, nodes, texts } do
      for _, shape in ipairs(shapes) do
        if not times[shape] then times[shape] = {} table.insert(layers[layer], shape) end
        local list = times[shape]
        if list[#list] ~= total then list[#list + 1], list[#list + 2] = total, 0 end
        list[#list] = total + ms
      end
    end
    total = total + ms
  end)
  local top = row_y(0, count) + 6
  local parts = { ('<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 %d %d %d" role="img"><title>%s</title>')
      :format(WIDTH, bottom + extra, -extra, WIDTH, bottom + extra, xml(lines[1].title, 200)), '<style>' .. STYLE .. '</style>',
    ('<rect class="back" x=".5" y="%g" width="%d" height="%d" rx="8"/>'):format(0.5 - extra, WIDTH - 1, bottom + extra - 1),
    ('<g class="soft"><text x="395" y="%d">log</text><text class="right" x="635" y="%d">commit</text>'
      .. '<text class="right" x="740" y="%d">%s</text></g>'):format(top, top, top, xml(label or '', 13)) }
  for id = 1, count do parts[#parts + 1] = ('<text x="330" y="%d">node %d</text>'):format(row_y(id, count), id) end
  for id, zone in ipairs(lines[1].zones or {}) do
    parts[#parts + 1] = ('<text class="soft long" x="330" y="%d">%s</text>'):format(row_y(id, count) + 13, xml(zone, 12))
  end
  for _, shapes in ipairs(layers) do
    for _, shape in ipairs(shapes) do parts[#parts + 1] = animate(shape, times[shape], total) end
  end
  return table.concat(parts, '\n') .. '\n</svg>\n'
end

return animation
