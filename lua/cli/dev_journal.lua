-- cli/dev_journal.lua: copies what `tidelock dev` says in the terminal to the log on its page (src/web/dev_log.js), which polls /log.json.
local escape, json, shell = require 'internal.escape', require 'tidelock.json', require 'internal.shell'

local dev_journal = {}

local ENTRIES_MAX, TEXT_MAX = 200, 8000 -- the latest entries are kept, with this many bytes of each

---@alias dev_journal.Kind 'print'|'error'|'saved'|'check'|'dev'

--- Returns a `cli` whose messages also go to the page, with the kind 'dev'. Its function `as(kind)` returns one for another kind.
---@param files table<string, table> what the page's server answers, by path
---@param cli table
---@return table
function dev_journal.new(files, cli)
  local entries, count = {}, 0
  local answer = { status = 200, type = 'application/json', body = '[]' }
  files['/log.json'] = answer

  ---@param kind dev_journal.Kind
  ---@param text string
  local function add(kind, text)
    if #text > TEXT_MAX then text = escape.lines(text:sub(1, TEXT_MAX)) .. ' … (the terminal has the rest)' end -- may split a character
    count = count + 1
    entries[#entries + 1] = json.encode { number = count, at = os.time(), kind = kind, text = text }
    if #entries > ENTRIES_MAX then table.remove(entries, 1) end
    answer.body = '[' .. table.concat(entries, ',') .. ']'
  end

  ---@param kind dev_journal.Kind
  local function as(kind)
    local copying = setmetatable({ as = as }, { __index = cli })
    function copying.say(...)
      add(kind, shell.complete(cli.message(...)))
      cli.say(...)
    end
    function copying.say_verbatim(...)
      add(kind, cli.message(...))
      cli.say_verbatim(...)
    end
    return copying
  end

  return as 'dev'
end

return dev_journal
