-- package/manual.lua: makes manual pages of what the binary says about itself.
--
--   build/release/tidelock run src/package/manual.lua DIR      DIR/tidelock.1 of the help of all commands, DIR/tidelock-TOPIC.7 of each page
local cli, manual, pages, node = require 'cli.cli', require 'cli.manual', require 'tidelock.pages', require 'tidelock.node'

-- Escapes text for roff. Signs that roff would make prettier stay as they are typed.
local function escape(text)
  text = text:gsub('[\\%-`\'^~"]', { ['\\'] = '\\e', ['-'] = '\\-', ['`'] = '\\(ga', ["'"] = '\\(aq', ['^'] = '\\(ha', ['~'] = '\\(ti',
    ['"'] = '\\(dq' })
  return (text:gsub('^%.', '\\&.'))
end

local function bold(text) return '\\fB' .. escape(text) .. '\\fP' end

-- A line of roff that begins with a macro. The text is one argument, so that its blanks stay.
local function macro(name, text) return ('.%s "%s"'):format(name, escape(text)) end

local function head(name, section, summary)
  -- From groff 1.23 on, each heading restores the adjustment and hyphenation that AD and HY name.
  return { '.ds AD l', '.nr HY 0',
    ('.TH "%s" "%d" "" "tidelock %s" "tidelock"'):format(escape(name:upper()), section, node.version), '.SH "NAME"',
    escape(name) .. ' \\- ' .. escape(summary), '.nh', '.ad l' }
end

local function write(dir, name, lines)
  local file = assert(io.open(dir .. '/' .. name, 'wb'))
  assert(file:write(table.concat(lines, '\n'), '\n'))
  assert(file:close())
end

-- --- the help of commands ------------------------------------------------------------------------------------------------------------

local function prose(text) return escape((text:gsub('%s+', ' '))) end

-- Adds a section of a command's help (cli/declaration.lua).
local function add_section(out, section)
  if section.title or section.text then out[#out + 1] = '.PP\n' .. prose(section.title or section.text) end
  for _, row in ipairs(section.forms or section.options or {}) do
    out[#out + 1] = row[2] and ('.TP\n%s\n%s'):format(bold(row[1]), prose(row[2])) or '.PP\n' .. bold(row[1])
  end
  for _, row in ipairs(section.examples or {}) do
    out[#out + 1] = ('.RS 4\n.nf\n%s%s\n.fi\n.RE'):format(row[2] and '.sp\n# ' .. prose(row[2]) .. '\n' or '', bold(row[1]))
  end
end

local function commands_page(dir)
  local out = head('tidelock', 1, 'a Raft node whose replicated service is a Lua module')
  local function add(...) for _, line in ipairs { ... } do out[#out + 1] = line end end
  add('.SH "SYNOPSIS"', bold 'tidelock' .. ' \\fICOMMAND\\fP [\\fIWORDS\\fP...]', '.SH "DESCRIPTION"',
    bold 'tidelock COMMAND --help' .. ' prints the part of this page about a command.', '.SH "COMMANDS"')
  for _, name in ipairs(cli.commands()) do
    local command = require('cli.' .. name)
    add(macro('SS', 'tidelock ' .. name), escape(command.summary) .. '.')
    for _, section in ipairs(require 'cli.declaration'.sections(command)) do add_section(out, section) end
    local also = {}
    for _, place in ipairs(manual.pages_of(name)) do
      if not place:find '#' then also[#also + 1] = bold('tidelock-' .. place) .. '(7)' end
    end
    add('.PP', 'See also ' .. table.concat(also, ', ') .. '.')
  end
  add('.SH "ENVIRONMENT"', bold 'tidelock-configuration' .. '(7) lists the variables, such as ' .. bold 'TIDELOCK_TO' .. '.')
  add('.SH "EXIT STATUS"', '0 done, 1 the service refused, 2 usage, 3 no leader (not done), 4 outcome unknown, 5 not found, 6 conflict or',
    'exists, 7 not allowed, 70 bug, 75 try again later, 78 configuration, 130 interrupted.', '.SH "SEE ALSO"')
  local also = {}
  for _, topic in ipairs(pages.topics()) do also[#also + 1] = bold('tidelock-' .. topic) .. '(7)' end
  add(table.concat(also, ',\n'))
  write(dir, 'tidelock.1', out)
end

-- --- the pages of the manual, which are Markdown ----------------------------------------------------------------------------------------

-- Formats the marks within a line: code, strong, emphasis, links.
local function inline(text)
  local kept = {}
  local function keep(made)
    kept[#kept + 1] = made
    return '\1' .. #kept .. '\2'
  end
  text = require 'cli.page'.links(text):gsub('`([^`]+)`', function(code) return keep(bold(code)) end)
  text = text:gsub('%*%*(.-)%*%*', function(strong) return keep(bold(strong)) end)
  text = text:gsub('%f[%w*]%*(%a[^*]-)%*', function(word) return keep('\\fI' .. escape(word) .. '\\fP') end)
  text = escape(text)
  for _ = 1, 2 do text = text:gsub('\1(%d+)\2', function(at) return kept[tonumber(at)] end) end -- strong text may have code
  return (text:gsub('^%.', '\\&.'))
end

local function cells_of(row)
  local cells = {}
  for cell in row:gsub('\\|', '\3'):gmatch '|([^|]*)' do cells[#cells + 1] = (cell:match '^%s*(.-)%s*$':gsub('\3', '|')) end
  cells[#cells] = nil -- the part after the last bar is empty
  return cells
end

-- Adds a row: the first cell with the others below it, each after the name of its column if there are several.
local function add_row(out, titles, cells)
  out[#out + 1] = '.TP'
  out[#out + 1] = cells[1] == '' and '\\&' or inline(cells[1])
  local several = #cells > 2
  for at = 2, #cells do
    if cells[at] ~= '' then
      if several and at > 2 then out[#out + 1] = '.br' end
      out[#out + 1] = (several and titles[at] ~= '' and '\\fI' .. escape(titles[at]) .. ':\\fP ' or '') .. inline(cells[at])
    end
  end
  if #cells == 1 then out[#out + 1] = '\\&' end
end

local function topic_page(dir, topic)
  local title, out, code, titles, text = nil, nil, false, nil, pages.text(topic)
  for line in text:gmatch '([^\n]*)\n' do
    local level, heading = line:match '^(#+) (.*)'
    if not title then
      title = heading
      out = title and head('tidelock-' .. topic, 7, title:gsub('[`*]', ''))
      if out then out[#out + 1] = '.SH "DESCRIPTION"' end
    elseif line:find '^```' then
      code = not code
      out[#out + 1] = code and '.PP\n.RS 4\n.nf' or '.fi\n.RE'
    elseif code then out[#out + 1] = line == '' and '.sp' or escape(line)
    elseif heading then out[#out + 1] = macro(#level == 2 and 'SH' or 'SS', (heading:gsub('[`*]', '')))
    elseif line:find '^|' then
      if not titles then
        titles = cells_of(line)
        if #titles == 2 and titles[1] ~= '' and titles[2] ~= '' then
          out[#out + 1] = ('.TP\n\\fI%s\\fP\n\\fI%s\\fP'):format(escape(titles[1]), escape(titles[2]))
        end
      elseif not line:find '^|[%s|:-]+$' then add_row(out, titles, cells_of(line)) end
    elseif line == '' then out[#out + 1] = '.PP'
    elseif line:find '^%s*[-*] ' then out[#out + 1] = '.IP "\\(bu" 2\n' .. inline(line:match '^%s*[-*] (.*)')
    elseif line:find '^%d+%. ' then out[#out + 1] = ('.IP "%s" 4\n%s'):format(line:match '^%d+%.', inline(line:match '^%d+%. (.*)'))
    else out[#out + 1] = inline(line:match '^%s*(.*)') end
    if not line:find '^|' then titles = nil end
  end
  out[#out + 1] = '.SH "SEE ALSO"\n\\fBtidelock\\fP(1)'
  local made = table.concat(out, '\n')
  for _ = 1, 2 do made = made:gsub('%.PP\n(%.[STIP][HSPI])', '%1') end -- these begin a paragraph by themselves
  write(dir, 'tidelock-' .. topic .. '.7', { (made:gsub('%.SH "DESCRIPTION"\n%.SH', '.SH')) })
end

local dir = arg[1] or error('where to? tidelock run src/package/manual.lua DIR', 0)
commands_page(dir)
for _, topic in ipairs(pages.topics()) do topic_page(dir, topic) end
