-- tools/format/check.lua: finds rows that a snapshot format fails on or does not give back.
--
-- A format may rightly be written for one service's rows. Where that is evident, a failure on other rows is only a note.
local json, rows, wire = require 'tidelock.json', require 'tools.format.rows', require 'tidelock.wire'
local escape, machine, test = require 'internal.escape', require 'tools.native.machine', require 'tidelock.test'

local check = {}

local SEEDS, STEPS, SPENT_MAX = 3, 120, 60e6 -- runs of a service, calls of each, instructions of each
local EXPORT_NOTE = 'read puts no rows, so the format is only for exports: tidelock backup FILE --lossy --format'
local LATER = 1800000000123 -- ms

---@param list any[]
---@param as_keys? boolean
---@return table<string, format.mount> state one map, with these keys or values
local function one_map(list, as_keys)
  local out = {}
  for i, one in ipairs(list) do out[i] = as_keys and { one, 'text' } or { 'key' .. i, one } end
  return { sample = { maps = { rows = rows.pack(out) } } }
end

---@return { [1]: string, [2]: table<string, format.mount> }[] states with their titles, the simplest first
local function states()
  local bytes, many, deep = '', {}, { 'end' }
  for byte = 0, 255 do bytes = bytes .. string.char(byte) end
  for i = 1, 3000 do many[i] = ('row'):rep(40 + i % 37) .. i end
  for _ = 1, 10 do deep = { inner = { deep } } end
  local texts = { 'a b', ' padded ', '12', 'true', 'nil', 'null', 'NULL', 'a,b;c|d:e=f.g/h', 'it\'s "quoted"', 'tab\t', 'two\nlines', 'end\r',
    '\\n\\', '%s%1%41', '# -- [x] {y} <z> &amp;', 'Caf\195\169 \240\159\140\138', '' }
  local numbers = { 0, 12, -7, 0.1, 1 / 3, 2 ^ 31, 2 ^ 53 - 1, -2 ^ 53, 1e300, 5e-324 }
  local binary = { 'a\0b', '\255\254', bytes }
  local function map(text) return rows.pack { { 'same', text }, { text, text } } end
  return {
    { 'an empty state', {} },
    { 'plain rows', one_map { 'one', 'two', 'three' } },
    { 'an empty map', one_map {} },
    { 'several maps and mounts', { sample = { maps = { empty = {}, rows = map 'a', rows_2 = map 'b' } },
      sample_2 = { maps = { rows = map 'c' } }, sample_3 = { maps = { rows = map 'd', unused = {} } } } },
    { 'rows that expire', { sample = { maps = { rows = rows.pack { { 'a', 'text', LATER }, { 'b', 'text' }, { 'c', 'text', 2 ^ 45 } } } } } },
    { 'rows that have expired', { sample = { maps = { rows = rows.pack { { 'a', 'text', rows.NOW } } } } } },
    { 'numbers as values', one_map(numbers) },
    { 'booleans as values', one_map { true, false } },
    { 'tables as values', one_map { { 1, 'two', false }, { name = 'Ann', tags = { 'a' } }, {}, { ['1'] = 1, ['a b'] = {} }, deep } },
    { 'unusual text in values', one_map(texts) },
    { 'binary values', one_map { { list = binary }, unpack(binary) } },
    { 'numbers as keys', one_map({ '12', unpack(numbers) }, true) },
    { 'booleans and lists as keys', one_map({ true, false, { 'ann', 7 }, { 'ann', '7' }, { 1, true, 'a,b' } }, true) },
    { 'unusual text in keys', one_map(texts, true) },
    { 'binary keys', one_map(binary, true) },
    { 'many rows', one_map(many) },
    { 'long values', one_map { ('x'):rep(256), ('y'):rep(65536), ('long'):rep(70000) } },
    { 'the maps of tasks', { sample = { maps = { rows = {} }, tasks = true, flows = true } } },
    { 'empty maps as values (tidelock help formats)', one_map { json.decode '{}', json.decode '{"map":{},"list":[]}' } },
  }
end

-- Code that names a mount or a map: ctx.db.shop, ctx.db['shop'], mount == 'shop', ['shop.orders'].
local NAMING = { 'db%.[%a_]', 'db%[[\'"]', 'db%[[%w_]+%]%.[%a_]', 'mount *[=~]= *[\'"]', 'name *[=~]= *[\'"]', '[\'"]%l[%w_]*%.%l[%w_]*[\'"]' }

---@param format string a bundle
---@param patterns string[]
---@return boolean
local function has_code(format, patterns)
  for _, file in ipairs(select(2, wire.unpack(format))[5]) do
    local code = file[2]:gsub('%-%-[^\n]*', ''):gsub('require[%s(]*[\'"][%w_.]+', '')
    for _, pattern in ipairs(patterns) do if code:find(pattern) then return true end end
  end
  return false
end

---@param format string a bundle
---@return boolean
function check.names_maps(format) return has_code(format, NAMING) end

-- A format that puts no row is for `backup --format`, and only has to write.
---@param format string a bundle
---@param failure string?
---@return boolean
local function is_lossy_export(format, failure)
  return failure ~= nil and not failure:find 'failed to write: ' and not has_code(format, { '%f[%w_]put%f[^%w_]' })
end

---@param files string[][] names and sources
---@param failure string
---@return boolean # whether `write` has refused the rows on purpose, with error or assert
local function is_refusal(files, failure)
  local name, number = failure:match 'failed to write: .-([%w_-]+)%.lua:(%d+):'
  for _, file in ipairs(name and files or {}) do
    local line = file[1]:match '[^./]*$' == name and (file[2] .. '\n'):gsub('[^\n]*\n', '', number - 1):match '[^\n]*'
    if line and (line:find '%f[%w_]error[ (\'"]' or line:find '%f[%w_]assert%(') then return true end
  end
  return false
end

---@param failure string
---@return boolean # whether the format uses a name that the host lacks, which is wrong with any rows
local function is_misuse(failure)
  local object = failure:match ": (%a+) has no '"
  return object == 'out' or object == 'view' or object == 'inp' or object == 'ctx'
end

---@param format string
---@param services table<string, string> bundles by mount
---@return string? failure on the rows that generated calls leave
local function try_services(format, services)
  for seed = 1, SEEDS do
    local host = test.host_of(services, { seed = seed })
    for _, step in ipairs(require 'tools.test.random_calls'.steps(services, seed, STEPS, { most = SPENT_MAX })) do
      host.clock = step.at
      host:step(step)
    end
    local failure = rows.try_host(host, format)
    if failure and not is_lossy_export(format, failure) then return failure end
  end
end

--- Takes generated rows through a format.
---@param format string a bundle
---@return string? finding the first counterexample
---@return boolean? is_note the format is evidently not meant for such rows
function check.generated(format)
  local files, note = select(2, wire.unpack(format))[5], nil
  for i, state in ipairs(states()) do
    local failure = rows.try(format, state[2])
    if is_lossy_export(format, failure) then failure, note = nil, note or EXPORT_NOTE end
    local finding = failure and ('with %s, %s'):format(state[1], failure)
    if failure and i <= 2 and check.names_maps(format) and not is_misuse(failure) then return finding, true end
    if failure and (i == 1 or not is_refusal(files, failure)) then return finding, false end
    note = note or finding
  end
  return note, true
end

--- Checks the formats among the modules. If there are services among them, too, only their rows must survive.
---@param modules { bundle: string, path: string }[]
---@param say fun(text: string, may_be_right: boolean?)
function check.run(modules, say)
  local formats, services = {}, {}
  for _, module in ipairs(modules) do
    local _, opened = wire.unpack(module.bundle)
    if opened[2] == 'format' then formats[#formats + 1] = module elseif opened[2] == 'machine' then services[opened[3]] = module.bundle end
  end
  for _, format in ipairs(formats) do
    local function report(text, is_note) say(escape.line((is_note and 'note: %s: %s' or '%s: %s'):format(format.path, text)), is_note) end
    local finding, is_note = check.generated(format.bundle)
    local has_run, failure = false, nil
    if next(services) then has_run, failure = pcall(machine.silently, try_services, format.bundle, services) end
    if failure and finding and not has_run then report('the services made no rows for it: ' .. tostring(failure), true) end
    if has_run and failure then report('with the rows of the services, ' .. failure)
    elseif finding == EXPORT_NOTE then report(finding, true)
    elseif finding and is_misuse(finding) then report(finding)
    elseif has_run and finding then report('it fits the rows of these services, but ' .. finding, true)
    elseif finding then
      report(finding .. "; if it is only for some services' rows, name them too: tidelock check FORMAT SERVICE...", is_note)
    end
  end
end

return check
