-- tools/test/line_report.lua: adds up the lines that run in specs, for `tidelock test --profile` and `--coverage`.
local bytecode, source_names = require 'tools.check.bytecode', require 'internal.source_names'
local sys, text_file, wire = require 'tidelock.sys', require 'tidelock.text_file', require 'tidelock.wire'

local PROFILE_LINES = 20

---@class line_report.file
---@field path string
---@field source string
---@field is_own boolean it is no rock, and no part of tidelock
---@field runs table<string, integer> by 'FIRST LINE OF THE FUNCTION:LINE'
---@field units table<integer, integer> by line

---@class line_report
---@field files table<string, line_report.file> by path and source
---@field bundles table<string, table<string, line_report.file>> by bundle, its files by their names in errors
local report = {}
report.__index = report

---@return line_report
function report.new() return setmetatable({ files = {}, bundles = {} }, report) end

-- Removes '.' and 'NAME/..', so that specs in different directories name a file alike.
local function normalized(path)
  local parts = {}
  for part in path:gmatch '[^/]+' do
    if part == '..' and parts[1] and parts[#parts] ~= '..' then parts[#parts] = nil elseif part ~= '.' then parts[#parts + 1] = part end
  end
  return path:match '^/?' .. table.concat(parts, '/')
end

--- Adds the files of a service.
---@param bundle string
---@param main_path string
function report:add_bundle(bundle, main_path)
  local opened, files = select(2, wire.unpack(bundle)), {}
  for _, one in ipairs(opened[5]) do
    local name, source = one[1], one[2]
    local path = name == opened[4] and main_path or (main_path:match '^.*/' or '') .. source_names.path(name)
    if not text_file.read(path) then path = ((sys.follow_links(main_path) or ''):match '^.*/' or '') .. source_names.path(name) end
    path = normalized(path)
    local key = path .. '\0' .. source
    self.files[key] = self.files[key]
      or { path = path, source = source, is_own = not (source_names.is_rock(name) or name:find '^tidelock%.'), runs = {}, units = {} }
    files[source_names.shown(name, opened[4])] = self.files[key]
  end
  self.bundles[bundle] = files
end

--- Adds the counts of a step.
---@param counts any[][] of src/tools/test/line_counts.h
---@param modules table<string, string> the host's bundles by mount
---@param loading? string the bundle that the step deploys or migrates to
function report:add_counts(counts, modules, loading)
  for _, count in ipairs(counts) do
    local mount, name, line, defined, runs, units = unpack(count)
    local file = (self.bundles[loading] or {})[name] or (self.bundles[modules[mount]] or {})[name]
    for _, bundle in pairs(modules) do file = file or (self.bundles[bundle] or {})[name] end -- an index's function may run in no mount
    if file then
      local key = defined .. ':' .. line
      file.runs[key], file.units[line] = (file.runs[key] or 0) + runs, (file.units[line] or 0) + units
    end
  end
end

local function lines_of(source)
  local lines = {}
  for line in (source .. '\n'):gmatch '([^\n]*)\n' do lines[#lines + 1] = line end
  return lines
end

--- Returns a table of the lines that spent most of the budget.
---@return string
function report:profile()
  local rows, total, thousands = {}, 0, require 'cli.cli'.thousands
  for _, file in pairs(self.files) do
    local texts = lines_of(file.source)
    for line, units in pairs(file.units) do
      rows[#rows + 1] = units > 0 and { place = file.path .. ':' .. line, units = units, text = texts[line] or '' } or nil
      total = total + units
    end
  end
  table.sort(rows, function(a, b) return a.units > b.units or a.units == b.units and a.place < b.place end)
  local out = { ('profile: the services spent %s units of budget\n'):format(thousands(total)) }
  for i, row in ipairs { unpack(rows, 1, math.min(#rows, PROFILE_LINES)) } do
    out[i + 1] = ('%14s %5.1f%%  %s  %s\n'):format(thousands(row.units), 100 * row.units / total, row.place,
      require 'internal.escape'.line(row.text:match '^%s*(.*)':sub(1, 80)))
  end
  return table.concat(out)
end

-- Sets how often each line of a function and its inner functions ran. A line that several functions share gets the lowest count, so
-- defining a function of one line does not cover it.
local function add_runs(f, file, out)
  for i, line in ipairs(f.lines) do
    local op = f.code[i].op
    if op ~= 'UCLO' and not (op == 'RET0' and i == #f.lines) then -- the implicit return is often unreachable
      out[line] = math.min(out[line] or math.huge, file.runs[f.line .. ':' .. line] or 0)
    end
  end
  for _, constant in pairs(f.constants) do
    if type(constant) == 'table' and constant.code then add_runs(constant, file, out) end
  end
  return out
end

--- Returns the coverage of the services' own files.
---@return string lcov a tracefile, as geninfo(1) describes it
---@return string summary a line for each file
function report:coverage()
  local files, lcov, summary = {}, {}, {}
  for _, file in pairs(self.files) do files[#files + 1] = file.is_own and file or nil end
  table.sort(files, function(a, b) return a.path < b.path end)
  for _, file in ipairs(files) do
    local chunk, found, hit = bytecode.load(file.source), 0, 0
    local runs = chunk and add_runs(bytecode.read(chunk), file, {}) or {} -- a file that is never required need not compile
    lcov[#lcov + 1] = ('TN:\nSF:%s\n'):format(file.path)
    for line, text in ipairs(lines_of(file.source)) do
      if runs[line] and text:gsub('%-%-.*', ''):gsub('%f[%w_]end%f[^%w_]', ''):find '[^%s,;)}]' then -- not if it only closes something
        found, hit = found + 1, hit + math.min(runs[line], 1)
        lcov[#lcov + 1] = ('DA:%d,%.0f\n'):format(line, runs[line])
      end
    end
    lcov[#lcov + 1] = ('LH:%d\nLF:%d\nend_of_record\n'):format(hit, found)
    summary[#summary + 1] = ('coverage: %s: %d of %d lines (%d%%)\n'):format(file.path, hit, found, found > 0 and 100 * hit / found or 100)
  end
  return table.concat(lcov), table.concat(summary)
end

return report
