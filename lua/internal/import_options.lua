-- internal/import_options.lua: the options that say how import reads a file and treats its keys, and the formats to which each applies.
local import_options = {}

--- Rows as in cli/declaration.lua. `only` is the one format that takes the option; `keys` marks an option that --through does not take.
import_options.ROWS = {
  { '--format F', 'csv, json or jsonl; by default, the content decides' },
  { '--encoding NAME', "the file's encoding, if it is not UTF-8, like utf-16 or windows-1252" },
  { '--separator C', 'the separator of a CSV file, if it is not detected', only = 'csv' },
  { '--header-line N', 'the line of a CSV file that has the header, if it is not detected; 0: it has none', only = 'csv' },
  { '--no-quotes', 'a quote in a CSV file is an ordinary character', only = 'csv' },
  { '--multiline', 'a quoted cell may have lines that look like rows', only = 'csv' },
  { '--totals skip|keep', 'what to do with a last row that looks like totals', only = 'csv' },
  { '--key COLUMN', 'the column with the keys (key); id:int gives its type, and a,b makes a list of two', keys = true },
  { '--number-from N', 'the file has no keys: give its rows the keys N, N+1, ...', keys = true },
  { '--last-wins', 'if different records have the same key, take the last one', keys = true },
  { '--replace', 'replace existing rows that differ from their records', keys = true },
  { '--drop-expiry', 'with --replace: a record without an expiry makes its row permanent', keys = true },
  { '--convert FILE.lua', 'pass each record through the function that this file returns' },
  { '--types C:TYPE,...', 'types of columns that the schema does not declare, like zip:text; notes:skip leaves a column out' },
  { '--decimal MARK', 'point or comma, for numbers like 1,234' }, -- this and the next also apply to numbers in the strings of JSON
  { '--drop-zeros', 'read 007 as the number 7' },
  { '--list-separator S', 'what separates the elements of a list in a cell', only = 'csv' },
}

--- Adds a note for each option that cannot apply. It is no error, because `dev` gives the same options to files of several formats.
---@param options table<string, string|boolean>
---@param reader records.Reader
function import_options.note_unused(options, reader)
  local notes = {}
  for _, option in ipairs(import_options.ROWS) do
    local name = option[1]:match '^%-%-(%S+)'
    local why = option.only and option.only ~= reader.format and 'on a JSON file' or option.keys and options.through and 'with --through'
    if options[name] and why then notes[#notes + 1] = ('--%s has no effect %s'):format(name, why) end
  end
  table.sort(notes)
  for _, note in ipairs(notes) do table.insert(reader.notes, note) end
end

return import_options
