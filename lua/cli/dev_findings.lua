-- cli/dev_findings.lua: prints what `check` finds under `tidelock dev`: a mistake after each save, and a note only once.
local dev_findings = {}

---@alias dev_findings.Report fun(): fun(text: string|table)

--- Returns a function that begins the report of one check, and returns its `say`.
---@param cli table of cli/dev_journal.lua
---@return dev_findings.Report
function dev_findings.new(cli)
  local shown = {} ---@type table<string, integer> the number of lines for which each note was printed
  return function()
    local counts = {}
    return function(text)
      if type(text) == 'string' and text:find '^note: ' then
        local note = text:gsub('%.lua:%d+', '') -- an edit further up moves a note without changing it
        counts[note] = (counts[note] or 0) + 1
        if counts[note] <= (shown[note] or 0) then return end
        shown[note] = counts[note]
      end
      cli.as('check').say(text)
    end
  end
end

return dev_findings
