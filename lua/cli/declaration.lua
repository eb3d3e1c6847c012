-- cli/declaration.lua: defines what a command declares, and derives from that the options to parse and the sections of its help.
local common = require 'cli.common_options'

---@alias cli.Row { [1]: string, [2]: string? } what to type, and its explanation

---@class cli.Option
---@field [1] string '--limit N' takes a value; '--all' is a flag
---@field [2] string? its explanation
---@field many? boolean it may be repeated, and the command gets a list
---@field once? boolean with `many`: the command refuses a second value, which would otherwise replace the first
---@field short? string another spelling, such as '-o'
---@field values? string the values that completion offers, if the spelling does not list them as in '--mode live|sim'
---@field writes? boolean `tidelock query` does not show this option of `call`
---@field unlisted? boolean the help leaves it out, because a note names the command that explains it
---@field list? cli.Row[] values that are explained below the option

---@class cli.Command
---@field summary string
---@field part string a heading of `tidelock help`; 'Start' has the everyday commands
---@field pages string the pages that explain it, the most useful first; PAGE#ANCHOR is a section
---@field forms cli.Row[]
---@field examples? cli.Row[] shell commands; one without an explanation continues the one before it
---@field paragraphs? string[]
---@field notes? string[] paragraphs that follow the options
---@field options (cli.Option|string)[] a string is a heading for the options after it
---@field exits? string its exit codes
---@field raw? boolean run(words, cli) parses its own arguments; otherwise it is called as run(options, arguments, cli)
---@field run function

local declaration = {}

---@param row cli.Option
---@return string name without the dashes
function declaration.name(row) return row[1]:match '^%-%-([%w-]+)' end

--- Indexes options by name. --to implies the options that secure a connection.
---@param options (cli.Option|string)[]
---@return table<string, 'flag'|'value'|'many'> kinds
---@return table<string, cli.Option> rows
function declaration.index(options)
  local kinds, rows = {}, {}
  local function add(row)
    local name = declaration.name(row)
    assert(not rows[name], 'an option is declared twice: ' .. name)
    kinds[name], rows[name] = row.many and 'many' or row[1]:find ' ' and 'value' or 'flag', row
  end
  for _, row in ipairs(options) do if type(row) == 'table' then add(row) end end
  for _, row in ipairs(rows.to and common.SECURITY or {}) do add(row) end
  return kinds, rows
end

--- Arranges the help of a command. A terminal and the man page show the same sections.
---@param command cli.Command
---@return { title: string?, text: string?, forms: cli.Row[]?, examples: cli.Row[]?, options: cli.Row[]? }[]
function declaration.sections(command)
  local sections, has_units = { { forms = command.forms } }, false
  local function add(section) sections[#sections + 1] = section end
  if command.examples then add { title = 'examples:', examples = command.examples } end
  for _, text in ipairs(command.paragraphs or {}) do add { text = text } end
  for i, row in ipairs(command.options) do
    if i == 1 or type(row) == 'string' then add { title = type(row) == 'string' and row or 'options:', options = {} } end
    if type(row) == 'table' and not row.unlisted then
      local rows = sections[#sections].options
      rows[#rows + 1] = { (row.short and row.short .. ', ' or '') .. row[1], row[2] .. (row.many and not row.once and ' [repeatable]' or '') }
      for _, value in ipairs(row.list or {}) do rows[#rows + 1] = { '  ' .. value[1], value[2] } end
      has_units = has_units or row[1]:find ' TIME$' ~= nil or row[1]:find ' SIZE$' ~= nil
    end
  end
  for _, text in ipairs(command.notes or {}) do add { text = text } end
  if declaration.index(command.options).to then
    local names = {}
    for i, row in ipairs(common.SECURITY) do names[i] = '--' .. declaration.name(row) end
    add { text = 'To secure the connection: ' .. table.concat(names, ', ') .. ' (tidelock help calling).' }
  end
  if has_units then add { text = 'A TIME is like 250ms, 5s or 1h; a SIZE like 64MiB (tidelock help configuration).' } end
  if command.exits then add { text = 'exit codes: ' .. command.exits } end
  return sections
end

return declaration
