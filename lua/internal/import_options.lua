-- internal/import_options.lua: the options that say how import reads a file, and the formats to which each applies.
local import_options = {}

--- `only` is the one format that takes the option; `keys` marks an option that --through does not take.
---@type table<string, { kind: 'value'|'flag', only: string?, keys: boolean? }>
import_options.ALL = {
  format = { kind = 'value' }, encoding = { kind = 'value' }, convert = { kind = 'value' }, types = { kind = 'value' },
  decimal = { kind = 'value' }, ['drop-zeros'] = { kind = 'flag' }, -- in JSON, for numbers in strings
  separator = { kind = 'value', only = 'csv' }, ['header-line'] = { kind = 'value', only = 'csv' },
  ['no-quotes'] = { kind = 'flag', only = 'csv' }, ['list-separator'] = { kind = 'value', only = 'csv' },
  key = { kind = 'value', keys = true }, ['number-from'] = { kind = 'value', keys = true },
}

--- Adds a note for each option that cannot apply. It is no error, because `dev` gives the same options to files of several formats.
---@param options table<string, string|boolean>
---@param reader records.Reader
function import_options.note_unused(options, reader)
  local notes = {}
  for name, option in pairs(import_options.ALL) do
    local why = option.only and option.only ~= reader.format and 'on a JSON file' or option.keys and options.through and 'with --through'
    if options[name] and why then notes[#notes + 1] = ('--%s has no effect %s'):format(name, why) end
  end
  table.sort(notes)
  for _, note in ipairs(notes) do table.insert(reader.notes, note) end
end

return import_options
