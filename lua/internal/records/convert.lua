-- internal/records/convert.lua: passes each record of a file through the user's function (--convert).
local escape = require 'internal.escape'

local function load_function(path)
  local chunk, why = require 'tidelock.text_file'.load(path)
  local ok, result = false, why ---@type boolean, any
  if chunk then ok, result = pcall(chunk) end
  if ok and type(result) == 'function' then return result end
  error({ names_file = true, message = '--convert: ' .. (ok and path .. ' must return a function(record, line)' or escape.lines(result)) }, 0)
end

-- A column without a name of its own goes by its position, so no cell is lost.
local function by_name(cells, reader)
  if not reader.header_line then return cells end
  local record = {}
  for at, name in ipairs(reader.columns) do
    if name ~= '' and not record[name] then record[name] = cells[at] elseif name ~= '' or cells[at] ~= '' then record[at] = cells[at] end
  end
  return record
end

--- Makes `reader.next` return what the function in this file returns.
---@param reader records.Reader
---@param path string
return function(reader, path)
  local convert, read, skipped = load_function(path), reader.next, 0
  local function fail(line, message) error({ line = line, message = '--convert: ' .. escape.lines(message) }, 0) end
  reader.converted = true
  table.insert(reader.notes, function() return skipped > 0 and ('--convert skipped %d of the records'):format(skipped) or nil end)
  function reader.next()
    for record, line in read do
      local ok, result, more = pcall(convert, reader.columns and by_name(record, reader) or record, line)
      if not ok then fail(line, type(result) == 'table' and result.message or result) end
      if result ~= false then
        if type(result) ~= 'table' or more ~= nil then fail(line, 'the function must return one record, or false to skip it') end
        for name in pairs(result) do
          if type(name) ~= 'string' then fail(line, ('record[%s] has no name: name it, or set it to nil'):format(tostring(name))) end
        end
        return result, line
      end
      skipped = skipped + 1
    end
  end
end
