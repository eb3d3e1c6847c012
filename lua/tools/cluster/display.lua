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

--- Returns the numbers of the lines that contain `wanted`. A line that sets the option to it does not count, so a script can display itself.
---@param text string
---@param wanted string
---@param name 'block'|'mark' of the option
---@return integer[]
local function matching_lines(text, wanted, name)
  local numbers, number = {}, 0
  for line in (text .. '\n'):gmatch '[ \t]*([^\n]*)\n' do
    number = number + 1
    local _, option = line:match('%f[%w_]' .. name .. [[%s*=%s*(['"])(.-)%1]])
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

--- Returns the file's number of the line to mark. Raises errors at the line of the script.
---@param source { file: string, text: string, first: integer, mark: any }
---@param shown string the part of the file that is displayed
---@return integer
local function marked_line(source, shown)
  local mark, first, found = source.mark, source.first, {}
  local last = first + select(2, shown:gsub('\n', ''))
  if type(mark) ~= 'string' then
    if type(mark) == 'number' and mark % 1 == 0 and mark >= first and mark <= last then return mark end
    error(('display: cannot mark line %s; set mark to a text, or to a line number from %d to %d'):format(tostring(mark), first, last), 3)
  end
  for _, number in ipairs(matching_lines(source.text, mark, 'mark')) do
    if number >= first and number <= last then found[#found + 1] = number end
  end
  if #found == 1 then return found[1] end
  local problem = found[1] and ('lines %d and %d of %s both contain'):format(found[1], found[2], source.file)
    or ('no shown line of %s contains'):format(source.file)
  error(('display: %s "%s"; set mark to a text that only one of the lines %d to %d contains, or to its number')
    :format(problem, mark, first, last), 3)
end

--- Prints a display line, with an arrow at its mark.
---@param c table
---@param line table
local function say(c, line)
  local number = (line.first or 1) - 1
  local indented = ('\n' .. line.text):gsub('\n', function()
    number = number + 1
    return number == line.mark and '\n          > ' or '\n          | '
  end)
  c.back.say(('%6.2f s  %s%s\n'):format(c:time() / 1000, line.title or '', indented))
end

---@param c table
---@param text? string|{ file: string, block: string?, mark: (string|integer)?, title: string? } nil removes the text
---@param options? { title: string? }
return function(c, text, options)
  if text == nil and options == nil then return c.recording:add('display', {}) end
  local title = type(options) == 'table' and options.title or nil
  local source = {}
  if type(text) == 'table' and type(text.file) == 'string' then
    local file, block, mark = text.file, text.block, text.mark
    title = title or text.title or file
    text = read_file(file) or error('display: cannot read ' .. file, 2)
    source = { file = file, text = text, first = 1, mark = mark }
    if block then
      local found = matching_lines(text, block, 'block')
      if #found == 0 then error(('display: no line of %s contains "%s"'):format(file, block), 2) end
      if #found > 1 then
        error(('display: lines %d and %d of %s both contain "%s"; set block to a text that only one line contains')
          :format(found[1], found[2], file, block), 2)
      end
      text, source.first = block_at(text, found[1]), found[1]
    end
  end
  if type(text) ~= 'string' or type(options or {}) ~= 'table' then
    error('display: takes a string and { title = TEXT }, or { file = FILE, block = TEXT }, or nothing', 2)
  end
  local line = { title = title and escape.line(printable(tostring(title), TITLE_BYTES_MAX)), text = printable(text, BYTES_MAX) }
  line.first, line.mark = source.first, source.mark and marked_line(source, line.text) or nil
  c.recording:add('display', line)
  say(c, line)
end
