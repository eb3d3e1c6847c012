-- tools/cluster/display.lua: c:display, which shows a text or a part of a file to the audience.
local escape, setting = require 'internal.escape', require 'tools.cluster.script_options'

local BYTES_MAX, TITLE_BYTES_MAX = 4096, 200

---@param path string
---@return string?
local function read_file(path)
  if setting.read_file then return setting.read_file(path) end
  local file = io.open(path, 'rb')
  if not file then return nil end
  local text = file:read '*a'
  file:close()
  return text
end

--- Returns the numbers of the lines that contain `wanted`. A line that sets `block` to it does not count, so that a script can display itself.
---@param text string
---@param wanted string
---@return integer[]
local function matching_lines(text, wanted)
  local numbers, number = {}, 0
  for line in (text .. '\n'):gmatch '[ \t]*([^\n]*)\n' do
    number = number + 1
    local _, option = line:match [[%f[%w_]block%s*=%s*(['"])(.-)%1]]
    if option ~= wanted and line:find(wanted, 1, true) then numbers[#numbers + 1] = number end
  end
  return numbers
end

--- Returns line `first`, the lines indented below it, and the line that closes them.
---@param text string
---@param first integer
---@return string
local function block_at(text, first)
  local lines, depth, number = {}, nil, 0
  for indent, rest in (text .. '\n'):gmatch '([ \t]*)([^\n]*)\n' do
    if depth and #indent <= depth and rest:find '%S' then
      local is_closing = rest:find '^end%f[^%w_]' or rest:find '^[})]'
      if is_closing and #indent == depth then lines[#lines + 1] = rest end
      break
    end
    number = number + 1
    if number == first then depth = #indent end
    if depth then lines[#lines + 1] = indent:sub(depth + 1) .. rest end
  end
  return table.concat(lines, '\n')
end

---@param text string any bytes
---@param most integer
---@return string
local function printable(text, most)
  if #text > most then
    local kept = text:sub(1, most):gsub('[\194-\244][\128-\191]*$', '')
    text = ('%s... (%d more bytes)'):format(kept, #text - #kept)
  end
  return escape.lines(text:gsub('\r\n', '\n'):match '^.*%S' or '')
end

---@param c table
---@param text? string|{ file: string, block: string?, title: string? } nil removes the text
---@param options? { title: string? }
return function(c, text, options)
  if text == nil and options == nil then return c.recording:add('display', {}) end
  local title = type(options) == 'table' and options.title or nil
  if type(text) == 'table' and type(text.file) == 'string' then
    local file, block = text.file, text.block
    title = title or text.title or file
    text = read_file(file) or error('display: cannot read ' .. file, 2)
    if block then
      local found = matching_lines(text, block)
      if #found == 0 then error(('display: no line of %s contains "%s"'):format(file, block), 2) end
      if #found > 1 then
        error(('display: lines %d and %d of %s both contain "%s"; set block to a text that only one line contains')
          :format(found[1], found[2], file, block), 2)
      end
      text = block_at(text, found[1])
    end
  end
  if type(text) ~= 'string' or type(options or {}) ~= 'table' then
    error('display: takes a string and { title = TEXT }, or { file = FILE, block = TEXT }, or nothing', 2)
  end
  local line = { title = title and escape.line(printable(tostring(title), TITLE_BYTES_MAX)), text = printable(text, BYTES_MAX) }
  c.recording:add('display', line)
  local indented = ('\n' .. line.text):gsub('\n', '\n          | ')
  c.back.say(('%6.2f s  %s%s\n'):format(c:time() / 1000, line.title or '', indented))
end
