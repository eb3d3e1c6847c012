-- cli/page.lua: formats the help of commands, and the pages of the manual (Markdown), as plain text for a terminal.
local page = {}

local WIDTH = tonumber(os.getenv 'COLUMNS' or '') or require 'tidelock.sys'.isatty(1) and require 'tidelock.terminal'.columns() or 110
WIDTH = math.max(40, math.min(WIDTH, 110))

local function is_same_name(words, name) return words:lower():gsub(' ', '-') == name:lower():gsub(' ', '-') end

--- Replaces the manual's links with the commands that print their pages. A link that begins with a capital, and only names its page
--- or heading, is one that a sentence cites after "see". Any other link is part of its sentence, and the command follows it.
--- A link to a section of another page also names its heading, unless its words are that heading.
---@param text string Markdown
---@return string
function page.links(text)
  return (text:gsub('()%[([^][]+)%]%(([%w.#_-]+)%)', function(at, words, target)
    local topic, is_name = target:match '^([%l-]+)%.md', words:find '^%u' ~= nil
    if not topic then return is_name and '"' .. words .. '"' or words end
    local place = '`tidelock help ' .. topic .. '`'
    local anchor = target:match '#(.+)'
    local section = anchor and require 'cli.manual'.section(topic, anchor)
    if section and is_same_name(words, section.heading) and not is_name then
      local is_cited = text:sub(1, at - 1):find '[Ss]ee%s$'
      return (is_cited and '"%s" in %s' or '%s (%s)'):format(words, place)
    elseif section then
      place = ('"%s" in %s'):format(section.heading, place)
      is_name = is_name and (is_same_name(words, topic) or is_same_name(words, section.heading))
    elseif is_name and not is_same_name(words, topic) then
      place = ('"%s" in %s'):format(words, place)
    end
    return is_name and place or ('%s (%s)'):format(words, place)
  end))
end

-- Removes the marks of Markdown, except those of code.
local function plain(text)
  text = page.links(text)
  return (text:gsub('%*%*(.-)%*%*', '%1'):gsub('%f[%w*]%*(%a[^*]-)%*', '%1'))
end

-- Counts characters, not bytes.
local function wide(text) return select(2, text:gsub('[^\128-\191]', '')) end

local function wrap(text, width)
  local lines, line = {}, nil
  for word in text:gmatch('%S+') do
    if line and wide(line) + 1 + wide(word) > width then
      lines[#lines + 1] = line
      line = nil
    end
    line = line and line .. ' ' .. word or word
  end
  lines[#lines + 1] = line or ''
  return lines
end

local function pad(text, width) return text .. (' '):rep(width - wide(text)) end

--- Wraps text to the width of the terminal.
---@param text string
---@param head? string begins the first line; the others are indented as far, or by `indent`
---@param indent? integer
---@return string lines each ends with a newline
function page.paragraph(text, head, indent)
  indent = indent or wide(head or '')
  return (head or '') .. table.concat(wrap(text, WIDTH - indent), '\n' .. (' '):rep(indent)) .. '\n'
end

--- Formats terms with their explanations in two columns. The explanation of a term that is too wide begins on the next line.
---@param rows cli.Row[]
---@param margin string
---@param share number of the terminal's width that the first column may take
---@return string
function page.rows(rows, margin, share)
  local column, out = 8, {}
  for _, row in ipairs(rows) do
    local needed = wide(margin .. row[1]) + 2
    if row[2] and needed <= WIDTH * share then column = math.max(column, needed) end
  end
  for i, row in ipairs(rows) do
    local is_beside = row[2] and wide(margin .. row[1]) + 2 <= column
    local term = wide(margin .. row[1]) <= WIDTH and margin .. row[1] .. '\n' or page.paragraph(row[1], margin, #margin + 4)
    out[i] = (is_beside and '' or term) .. (row[2] and page.paragraph(row[2], pad(is_beside and margin .. row[1] or '', column)) or '')
  end
  return table.concat(out)
end

--- Formats examples so that they can be pasted: a command is never wrapped, and its explanation is a comment. The comments stand beside the
--- commands if all fit there, and otherwise above them.
---@param rows cli.Row[]
---@return string
function page.examples(rows)
  local column, longest, out = 0, 0, {}
  for _, row in ipairs(rows) do column, longest = math.max(column, wide(row[1])), math.max(longest, wide(row[2] or '')) end
  for i, row in ipairs(rows) do
    if not row[2] then out[i] = ('  %s\n'):format(row[1])
    elseif column + longest + #'    # ' <= WIDTH then out[i] = ('  %s  # %s\n'):format(pad(row[1], column), row[2])
    else out[i] = ('%s  # %s\n  %s\n'):format(i > 1 and '\n' or '', table.concat(wrap(row[2], WIDTH - #'  # '), '\n  # '), row[1]) end
  end
  return table.concat(out)
end

local function cells_of(row)
  local cells = {}
  for cell in row:gsub('\\|', '\1'):gmatch('|([^|]*)') do cells[#cells + 1] = plain(cell:match('^%s*(.-)%s*$'):gsub('\1', '|')) end
  cells[#cells] = nil -- the part after the last bar is empty
  cells[1] = cells[1] and cells[1]:gsub('`', '')
  return cells
end

-- Computes the widths of columns: each as wide as its widest cell. If the table is too wide, the widest columns shrink.
local function widths_of(rows)
  local widths, sum = {}, 0
  for _, row in ipairs(rows) do
    for i, cell in ipairs(row) do widths[i] = math.max(widths[i] or 0, wide(cell)) end
  end
  for _, width in ipairs(widths) do sum = sum + width + 2 end
  while sum > WIDTH do
    local widest = 1
    for i, width in ipairs(widths) do if width > widths[widest] then widest = i end end
    if widths[widest] < 12 then break end
    widths[widest], sum = widths[widest] - 1, sum - 1
  end
  return widths
end

local function table_text(rows, out)
  local widths = widths_of(rows)
  for _, row in ipairs(rows) do
    local wrapped, height = {}, 1
    for i, cell in ipairs(row) do
      wrapped[i] = wrap(cell, widths[i])
      height = math.max(height, #wrapped[i])
    end
    for at = 1, height do
      local line = {}
      for i = 1, #row do line[i] = pad(wrapped[i][at] or '', widths[i]) end
      out[#out + 1] = ('  ' .. table.concat(line, '  ')):gsub('%s+$', '')
    end
  end
end

local function bullet(line) return line:match '^ *[-*] ' or line:match '^%d+%. ' end

-- Formats the Markdown of lua/help as text.
---@param markdown string
---@return string
function page.text(markdown)
  local out, rows, prose, code = {}, {}, {}, false
  local function flush()
    if #rows > 0 then table_text(rows, out) end
    if #prose > 0 then
      local text = table.concat(prose, ' ')
      local head = bullet(text) or text:match '^ *'
      out[#out + 1] = page.paragraph(plain(text:sub(#head + 1)), head):sub(1, -2)
    end
    rows, prose = {}, {}
  end
  for line in markdown:gmatch('([^\n]*)\n') do
    local ends_prose = line == '' or line:find '^[|#]' or line:find '^ *```' or bullet(line)
    if #prose > 0 and ends_prose or #rows > 0 and not line:find '^|' then flush() end
    if line:find('^ *```') then code = not code
    elseif code then out[#out + 1] = line == '' and '' or '    ' .. line
    elseif line == '' or #prose == 0 and line:find '^    ' then out[#out + 1] = line -- an indented block is code, too
    elseif line:find('^|') then
      if not line:find('^|[%s|:-]+$') then rows[#rows + 1] = cells_of(line) end
    elseif not line:find '^#+ ' then prose[#prose + 1] = line
    else
      local level, title = line:match('^(#+) (.*)')
      out[#out + 1] = plain(title)
      out[#out + 1] = (level == '#' and '=' or '-'):rep(wide(out[#out]))
    end
  end
  flush()
  return table.concat(out, '\n') .. '\n'
end

return page
