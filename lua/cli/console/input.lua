-- cli/console/input.lua: where the lines of a console come from: -e, a pipe, or a terminal with line editing.
local cli, sys, terminal = require 'cli.cli', require 'tidelock.sys', require 'tidelock.terminal'
local complete, help, history = require 'cli.console.complete', require 'cli.console.help', require 'cli.console.history'
local show, text_file = require 'cli.console.show', require 'tidelock.text_file'

local input = {}

local HINT_LEAST, HINT_GAP = 12, 6 -- columns

local function from_list(lines)
  local at = 0
  return function()
    at = at + 1
    return lines[at]
  end
end

--- Reads one line at a time, because the writer may wait for each answer.
---@return fun(): string?
local function from_pipe()
  local pending, number = from_list {}, 0
  return function()
    number = number + 1
    local line = pending()
    if line then return line end
    local bytes = io.stdin:read '*l'
    if not bytes then return nil end
    local text, why = text_file.plain('standard input', bytes .. '\n', number)
    if not text then return cli.stop(2, why) end
    pending = text:gmatch '(.-)\n' -- several, if lines end with \r
    return pending()
  end
end

local function from_editor(console)
  local kept, why = history.open()
  if why then cli.say('tidelock: ', why, '; so this console keeps no history. TIDELOCK_HISTORY=FILE names another file') end
  local function tab(line) return complete.tab(console, line, terminal.columns()) end
  local function hint(line)
    local text, room = help.hint(console, line), terminal.columns() - show.width(console.backend.prompt() .. line) - HINT_GAP
    return text and room >= HINT_LEAST and show.cut(text, room) or nil
  end
  return function()
    terminal.interrupted(true)
    if not console.failed then console:refresh_quietly() end -- for hints
    local line = terminal.read(console.backend.prompt(), tab, hint)
    if not line then
      local was_dropped = terminal.interrupted(true)
      io.stdout:write(was_dropped and '^C\n' or '\n')
      return was_dropped and '' or nil
    end
    line = line:gsub('\n$', '')
    kept:add(line)
    return line
  end
end

-- Opens the input of a console. lines: those of -e, if any. -> a function that returns the next line, or nil at the end; true if a person types
function input.open(console, lines)
  if lines then return from_list(lines), false end
  if not sys.isatty(0) then return from_pipe(), false end
  terminal.catch_interrupts()
  if sys.isatty(1) and terminal.open(history.LINES) then return from_editor(console), true end
  if sys.isatty(1) then cli.say 'tidelock: libedit is missing, so there is no history and no completion: install the package libedit2' end
  return function()
    io.stderr:write(console.backend.prompt())
    local line = io.stdin:read '*l'
    terminal.interrupted(true)
    return line
  end, true
end

return input
