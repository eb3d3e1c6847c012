-- cli/page.lua: formats a page of the manual (Markdown) as plain text for a terminal.
local page = {}

local WIDTH = tonumber(os.getenv 'COLUMNS' or '') or require 'tidelock.sys'.isatty(1) and require 'tidelock.terminal'.columns() or 110
WIDTH = math.max(40, math.min(WIDTH, 110))

-- Removes the marks of Markdown, except those of code. Links to pages become the command that prints the page.
local function plain(text)
  text = text:gsub('%[([^%]]+)%]%(([^)]+)%)', function(name, to)
    local topic = to:match('([%w_]+)%.md$')
    return topic and to:find('help/', 1, true) and 'tidelock help ' .. topic or name
  end)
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

-- Wraps a line and its continuations, unless they fit. The text keeps its column: after a bullet, or after the gap that follows a
-- flag or an example. If that column is far to the right, the text begins on the next line.
local function reflow(block, out)
  local fits, text = true, table.concat(block, ' ')
  for _, line in ipairs(block) do fits = fits and wide(line) <= WIDTH end
  if fits then out[#out + 1] = table.concat(block, '\n') return end
  local head = block[1]:match '^ *[-*] ' or block[1]:match '^%d+%. ' or block[1]:match '^ *%S.-   *' or block[1]:match '^ *'
  text = text:sub(#head + 1)
  if wide(head) > WIDTH / 2 then
    reflow({ head:match '^(.-) *$' }, out)
    head = (' '):rep(8)
  end
  out[#out + 1] = head .. table.concat(wrap(text, WIDTH - wide(head)), '\n' .. (' '):rep(wide(head)))
end

--- Wraps the help of a command, or the prose of a page, to the width of the terminal.
---@param text string ends with a newline
---@return string
function page.fit(text)
  local out, block = {}, {}
  for line in (text .. '\n'):gmatch '([^\n]*)\n' do
    local first, indent = block[1] or '', #line:match '^ *'
    local is_item = first:find '^ *[-*] ' or first:find '^%d+%. '
    local is_prose = indent == 0 and first:find '^%S' and not is_item and not first:find '^tidelock %l+ [%u[-]'
      and not line:find '^[-*=] ' and not line:find '^%d+%. ' and not line:find '^tidelock %l+ [%u[-]'
    local continues = first ~= '' and line ~= '' and (is_prose or indent > (is_item and 0 or 6) and not line:find '^ *[-*] ')
    if block[1] and not continues then
      reflow(block, out)
      block = {}
    end
    block[#block + 1] = line
  end
  return table.concat(out, '\n') .. '\n'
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
      for i = 1, #row do
        local text = wrapped[i][at] or ''
        line[i] = text .. (' '):rep(widths[i] - wide(text))
      end
      out[#out + 1] = ('  ' .. table.concat(line, '  ')):gsub('%s+$', '')
    end
  end
end

-- Formats the Markdown of lua/help as text.
---@param markdown string
---@return string
function page.text(markdown)
  local out, rows, prose, code = {}, {}, {}, false
  local function flush()
    if #rows > 0 then table_text(rows, out) end
    if #prose > 0 then out[#out + 1] = page.fit(table.concat(prose, '\n') .. '\n'):sub(1, -2) end
    rows, prose = {}, {}
  end
  for line in markdown:gmatch('([^\n]*)\n') do
    if #prose > 0 and line:find '^[`|#]' and not line:find '^`[^`]' or #rows > 0 and not line:find '^|' then flush() end
    if line:find('^```') then code = not code
    elseif code then out[#out + 1] = line == '' and '' or '    ' .. line
    elseif line:find('^|') then
      if not line:find('^|[%s|:-]+$') then rows[#rows + 1] = cells_of(line) end
    elseif not line:find '^#+ ' then prose[#prose + 1] = plain(line)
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
