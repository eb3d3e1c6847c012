-- tools/cluster/report.lua: c:report, which writes a cluster's recording as a web page, an animated SVG or JSON lines.
--
-- The page is src/web/run.html with its stylesheets, its modules and the recording inside, so it plays from a file without a network.
local base64, pages = require 'tidelock.base64', require 'tidelock.pages'
local escape, recording = require 'internal.escape', require 'tools.cluster.recording'

local report = {}

local UNTHINNED_MAX, SLICES = 10000, 500 -- a recording with more lines is thinned in this many slices of time
local MESSAGES_MAX, AFTER_MS = 4000, 200 -- of more messages, only those are kept that follow an event within this time
local LINE_MAX, TEXT_MAX, BYTES_MAX = 2048, 1000, 4 * 1024 * 1024 -- bytes of a line, of a string in a longer line, of all lines
local HOOK_BYTES_MAX = 128 * 1024 -- for each `what`, in addition to BYTES_MAX, so that hook lines displace nothing
local POLICY = "default-src 'none'; script-src 'unsafe-inline' data:; style-src 'unsafe-inline'; img-src data:"

---@param line table
---@return table
local function copy(line)
  local result = {}
  for name, value in pairs(line) do result[name] = value end
  return result
end

--- Keeps, in each slice of time, the last progress and answers of each node, and the last call with each name and outcome. Its reply
--- gets a `count`. The logs and answers of all nodes change at one moment, so that they still fit together.
---@param lines table[]
---@param slices integer
---@return table[]
function report.thin(lines, slices)
  local slice_ms, latest, wanted, result = math.max(1, lines[#lines].at / slices), {}, {}, {}
  local logs ---@type { at: number, place: integer, has: table<string, boolean> }? the moment for earlier progress
  for i = #lines, 1, -1 do
    local line = lines[i]
    local kind, keep = line.kind, true
    if kind == 'state' or kind == 'stopped' or kind == 'prompt' or logs and line.at < logs.at - slice_ms then logs = nil end
    if kind == 'prompt' then latest = {} end -- its frame needs the calls that came before it
    if kind == 'progress' or kind == 'shown' then
      local key = ('%d %s'):format(line.node, line.pin)
      logs, keep = logs or { at = line.at, place = #result + 1, has = {} }, false
      if not logs.has[key] then
        logs.has[key], line = true, copy(line)
        line.at = logs.at
        table.insert(result, logs.place, line)
      end
    elseif kind == 'reply' or kind == 'timer' or kind == 'unsynced' or kind == 'refusal' then
      local key = ('%d %s %s %s %s %s'):format(line.at / slice_ms, kind, line.node or line.name, line.client ~= nil, line.ok,
        line.candidate or line.definite)
      keep = latest[key] == nil
      if keep then line = copy(line) latest[key] = line end
      if kind == 'reply' then latest[key].count, wanted[line.request] = (keep and 0 or latest[key].count) + (line.count or 1), keep end
    elseif kind == 'request' then
      keep = wanted[line.request] ~= false
    end
    if keep then result[#result + 1] = line end
  end
  for i = 1, math.floor(#result / 2) do result[i], result[#result + 1 - i] = result[#result + 1 - i], result[i] end
  return result
end

--- Returns a line as JSON that cannot end a script element or begin a comment in it.
---@param line table
---@param is_crowded boolean? also shorten displays and pinned answers, which have limits of their own
---@return string
local function encode(line, is_crowded)
  line = copy(line)
  line.text = line.text and escape.lines(line.text) -- a note with invalid UTF-8 stays readable
  local json = recording.encode(line)
  local is_panel = line.kind == 'display' or line.kind == 'shown' and not line.error
  if #json > LINE_MAX and (is_crowded or not is_panel) then
    for name, value in pairs(copy(line)) do
      if type(value) == 'string' and #value > TEXT_MAX then line[name] = escape.lines(value:sub(1, TEXT_MAX)) .. '…'
      elseif name == 'value' and type(value) == 'table' and #value > 1 then line[name] = ('(%d items)'):format(#value)
      elseif type(value) == 'table' and name ~= 'focus' then line[name] = name == 'args' and { '…' } or '…' end
    end
    json = recording.encode(line)
  end
  return (json:gsub('<', '\\u003c'))
end

---@param lines table[]
---@return table[] lines with at most MESSAGES_MAX messages in slow steps, and as many outside them
---@return integer others how many are neither messages nor hook lines
local function few_messages(lines)
  local all, kept, event_at, result = 0, 0, 0, {}
  local hooks, slow_steps, kept_slow = 0, 0, 0
  for _, line in ipairs(lines) do all = all + (line.kind == 'message' and 1 or 0) end
  for _, line in ipairs(lines) do
    if line.kind == 'state' or line.kind == 'script' then event_at = line.at end
    if line.kind == 'script' and line.speed then slow_steps = slow_steps + 1 end
    if line.kind == 'step_end' then slow_steps = slow_steps - 1 end
    local is_slow = line.kind == 'message' and slow_steps > 0 and kept_slow < MESSAGES_MAX
    local wanted = line.kind == 'message' and kept < MESSAGES_MAX and (all <= MESSAGES_MAX or line.at < event_at + AFTER_MS)
    if line.kind == 'hook' then hooks = hooks + 1 end
    if is_slow then kept_slow = kept_slow + 1 elseif wanted then kept = kept + 1 end
    if is_slow or wanted or line.kind ~= 'message' then result[#result + 1] = line end
  end
  return result, #lines - all - hooks
end

---@param line table a hook line
---@param used table<string, integer> bytes so far, by `what`
---@return string? json nil if its share is used up
local function encode_hook(line, used)
  local before = used[line.what] or 0
  if before > HOOK_BYTES_MAX then return nil end
  local json = encode(line)
  used[line.what] = before + #json
  if used[line.what] <= HOOK_BYTES_MAX then return json end
  return encode { at = line.at, kind = 'hook', what = line.what, text = ('the report has no room for further %s lines'):format(line.what) }
end

--- The last line is always kept, because it has the verdict.
---@param all table[]
---@param thinned boolean?
---@param is_crowded boolean? thinning was not enough
---@return string
local function bounded_text(all, thinned, is_crowded)
  local lines, others = few_messages(all)
  thinned = thinned or others > UNTHINNED_MAX
  if thinned then lines = report.thin(lines, SLICES) end
  local parts, bytes, hook_bytes = {}, 0, {}
  for i = 1, #lines - 1 do
    if lines[i].kind == 'hook' then
      parts[#parts + 1] = encode_hook(lines[i], hook_bytes)
    else
      parts[#parts + 1] = encode(lines[i], is_crowded)
      bytes = bytes + #parts[#parts] + 1
    end
    if bytes > BYTES_MAX then
      if not is_crowded then return bounded_text(all, true, thinned) end
      parts[#parts] = encode { at = lines[i].at, kind = 'script', what = 'step', text = 'The report is full: the rest of the run is left out' }
      break
    end
  end
  parts[#parts + 1] = encode(lines[#lines])
  return table.concat(parts, '\n')
end

---@param name string of a file in src/web
---@return string
local function web_file(name) return (assert(pages.web('/page/' .. name))) end

--- Adds a module and all that it imports to the entries of an import map. A data: URL has no base, so the imports become bare names.
---@param name string
---@param entries string[]
---@param seen table<string, boolean>
---@return string[] entries
local function add_module(name, entries, seen)
  if seen[name] then return entries end
  seen[name] = true
  local source = web_file(name):gsub(" from '%./([^']+)'", function(imported)
    add_module(imported, entries, seen)
    return (" from '%s'"):format(imported)
  end)
  entries[#entries + 1] = ('"%s": "data:text/javascript;base64,%s"'):format(name, base64.encode(source))
  return entries
end

--- Returns the page that plays a recording.
---@param lines table[]
---@return string
function report.page(lines)
  local icon = 'data:image/svg+xml;base64,' .. base64.encode(web_file 'icon.svg')
  return (web_file 'run.html'
    :gsub('<link rel="icon"', ('<meta http-equiv="Content-Security-Policy" content="%s">\n  %%0'):format(POLICY))
    :gsub('<link rel="stylesheet" href="([^"]+)">', function(name) return '<style>\n' .. web_file(name) .. '</style>' end)
    :gsub('icon%.svg', icon)
    :gsub('<script type="module" src="([^"]+)"></script>', function(name)
      return ('<script type="importmap">{"imports": {\n%s}}</script>\n<script type="module">import "%s"</script>\n')
        :format(table.concat(add_module(name, {}, {}), ',\n'), name)
        .. '<script type="application/jsonl" id="recording">\n' .. bounded_text(lines) .. '\n</script>'
    end))
end

--- Returns the lines of a cluster's recording up to now, under a title.
---@param cluster table
---@param title any
---@return table[]
local function lines_of(cluster, title)
  local lines = copy(cluster.recording.lines)
  lines[1] = copy(lines[1])
  lines[1].title = escape.line(title or lines[1].title)
  if lines[#lines].kind ~= 'ended' then lines[#lines + 1] = { at = math.max(cluster:time(), lines[#lines].at), kind = 'reported' } end
  return lines
end

--- Writes the recording so far to one or more files.
---@param cluster table
---@param options { html: string?, svg: string?, trace: string?, title: string? }
function report.write(cluster, options)
  local valid = type(options) == 'table' and (options.html or options.svg or options.trace)
  for _, format in ipairs { 'html', 'svg', 'trace' } do valid = valid and type(options[format] or '') == 'string' end
  if not valid then error("report: give html = 'FILE.html', svg = 'FILE.svg', trace = 'FILE.jsonl', or several", 2) end
  local function write(path, text)
    local done, why = cluster.back.write_file(path, text)
    if not done then error('report: ' .. tostring(why), 3) end
  end
  if cluster.back.catch_up then cluster.back:catch_up() end
  cluster.recording:poll()
  local lines = lines_of(cluster, options.title)
  if options.html then write(options.html, report.page(lines)) end
  if options.svg then write(options.svg, require 'tools.cluster.animation'.svg(lines)) end
  if options.trace then write(options.trace, cluster.recording:text()) end
end

return report
