-- tools/test/examples.lua: collects the calls that succeed in a service's specs, as examples for generated calls.
--
-- A spec can do anything, including never end, so it runs in another process that appends each call to a file as a line of JSON.
local escape, sys, wire = require 'internal.escape', require 'tidelock.sys', require 'tidelock.wire'

local examples = {}

---@class tools.example
---@field name string MOUNT.NAME of a command or query
---@field args string a JSON list
---@field user? string
---@field claims? table

local SPECS_MAX = 8
local STEP_WORK = 1500 -- the cost of an entry or a query, beyond the budget that it spends
local OUT_OF_WORK = 'out of work' -- ends the file, without a newline
local ARGS_BYTES = 1024 -- of one example, as JSON
local SEEN_MAX, SEEN_EACH = 4096, 256 -- different calls that the specs report: in all, and of one command
local KEPT_EACH = 16 -- examples of one command
local NESTED = 'TIDELOCK_COLLECTS_EXAMPLES' -- is set while the specs run, because a spec that starts `tidelock sim` would run itself forever

-- For all specs together. A limit on work gives the same examples on every machine.
examples.limits = {
  work = 5e9, -- units of the budget
  min_cpu_seconds = 5, -- quick specs are never stopped, because some operations are charged far more than they take
  seconds = 60, -- the backstop for specs that wait, or compute outside a service
}

local function read(path)
  local file = io.open(path, 'rb')
  local text = file and file:read '*a'
  if file then file:close() end
  return text or ''
end

-- Returns the mount of a bundle, and the name of its main file.
local function names_of(bundle)
  local _, opened = wire.unpack(bundle)
  return opened[3], opened[4]
end

-- Lists the specs that mention the service's file: beside it, in spec/, and in ../spec/. NAME_spec.lua comes first.
local function specs_of(path)
  local directory, file = path:match '^.*/' or './', path:match '[^/]*$'
  local own, mention, found = file:gsub('%.lua$', '_spec.lua'), '%f[%w_]' .. file:gsub('%p', '%%%0'), {}
  for _, place in ipairs { '.', 'spec', '../spec' } do
    local list = sys.files(directory .. place, 0) or {}
    table.sort(list)
    for _, spec in ipairs(list) do
      if spec:find '_spec%.lua$' and read(spec):find(mention) then table.insert(found, spec:match '[^/]*$' == own and 1 or #found + 1, spec) end
    end
  end
  return { unpack(found, 1, math.min(#found, SPECS_MAX)) }
end

--- Runs specs, and appends the successful calls of the service in the file `main` to `output`. This is the other process.
---@param output string
---@param main string
---@param ... string specs
function examples.serve(output, main, ...)
  if not sys.end_with_parent() then return end
  local ffi = require 'ffi'
  ffi.cdef 'int setenv(const char *name, const char *value, int overwrite);'
  ffi.C.setenv(NESTED, '1', 1)
  local file, seen, counts, count = assert(io.open(output, 'ab')), {}, {}, 0
  local mains = setmetatable({}, { __index = function(self, bundle)
    self[bundle] = select(2, names_of(bundle))
    return self[bundle]
  end })
  require 'tidelock.test'.on_success = function(host, step)
    local mount, name = step.name:match '^([^.]*)%.(.*)$'
    if not host.modules[mount] or mains[host.modules[mount]] ~= main or #step.args > ARGS_BYTES or counts[name] == SEEN_EACH then return end
    local text = wire.pack_json(step.args)
    local line = text and #text <= ARGS_BYTES and wire.pack_json(wire.pack { name, text, unpack(step.ticket or {}, 4) })
    if not line or seen[line] then return end
    seen[line], counts[name], count = true, (counts[name] or 0) + 1, count + 1
    file:write(line, '\n')
    file:flush()
    if count == SEEN_MAX then os.exit(0) end
  end
  local work = 0
  require 'tidelock.test'.on_work = function(spent)
    work = work + STEP_WORK + spent
    if work <= examples.limits.work or os.clock() < examples.limits.min_cpu_seconds then return end
    file:write(OUT_OF_WORK)
    file:flush()
    os.exit(0)
  end
  for _, spec in ipairs { ... } do require 'tools.test.runner'.run(spec, { tell = function() end }) end
end

-- Runs the specs. Returns the lines that they wrote, and the limit that has stopped them, if any.
local function run(specs, main)
  local output, fd = assert(sys.memory_file())
  local pid = sys.spawn({ sys.exe(), 'run', '-e', "require 'tools.test.examples'.serve(...)", output, main, unpack(specs) }, '/dev/null')
  local deadline, ended = sys.now() + examples.limits.seconds, not pid
  while not ended and sys.now() < deadline do
    sys.sleep(0.005)
    ended = sys.wait(pid, false)
  end
  if not ended then
    sys.kill(pid, 'KILL')
    sys.wait(pid, true)
  end
  local text = read(output)
  sys.close(fd)
  if not ended then return text, ('%d s'):format(examples.limits.seconds) end
  if text:sub(-#OUT_OF_WORK) == OUT_OF_WORK then return text, 'too much work (tidelock help limits)' end
  return text
end

--- Returns examples from the specs of a service. They do not depend on the order of the calls, nor on whether the tests pass.
---@param path string of the service
---@param bundle string
---@return tools.example[]
---@return string? note if the specs were stopped
function examples.collect(path, bundle)
  local specs, mount, main = specs_of(path), names_of(bundle)
  if #specs == 0 or os.getenv(NESTED) then return {} end
  local text, limit = run(specs, main)
  local lines, by_name, out = {}, {}, {}
  for line in text:gmatch '([^\n]+)\n' do lines[#lines + 1] = line end
  table.sort(lines)
  for _, line in ipairs(lines) do
    local _, call = wire.unpack(wire.json_pack(line))
    if not by_name[call[1]] then
      by_name[call[1]] = {}
      table.insert(by_name, by_name[call[1]])
    end
    table.insert(by_name[call[1]], { name = mount .. '.' .. call[1], args = call[2], user = call[3], claims = call[5] })
  end
  for _, calls in ipairs(by_name) do
    local kept = math.min(#calls, KEPT_EACH)
    for i = 0, kept - 1 do out[#out + 1] = calls[math.floor(i * #calls / kept) + 1] end
  end
  return out, limit and ('the specs of %s were stopped after %s; only their calls so far serve as examples'):format(path, limit)
end

--- Returns the fields of a call as Lua source.
---@param call { name: string, user?: string, claims?: table }
---@param args string a JSON list
---@return string
function examples.fields(call, args)
  return ('%s%sname = %s, args = %s'):format(call.user and ('user = %s, '):format(escape.lua(call.user)) or '',
    call.claims and ('claims = %s, '):format(require 'tidelock.determinism'.literal(call.claims)) or '', escape.lua(call.name),
    escape.lua(args))
end

--- Returns the text of a Lua file that examples.load reads.
---@param list tools.example[]
---@return string
function examples.text(list)
  local lines = { '-- Example calls for `tidelock sim --examples`.', 'return {' }
  for _, one in ipairs(list) do lines[#lines + 1] = ('  { %s },'):format(examples.fields(one, one.args)) end
  return table.concat(lines, '\n') .. '\n}\n'
end

--- Reads a file of examples. Raises an error if it is invalid.
---@param path string
---@return tools.example[]
function examples.load(path)
  local chunk, why = require 'tidelock.text_file'.load(path)
  if not chunk then error(why, 0) end
  local list = setfenv(chunk, {})()
  local valid = type(list) == 'table' and #list <= SEEN_MAX
  for _, one in ipairs(valid and list or {}) do
    valid = valid and type(one) == 'table' and type(one.name) == 'string' and type(one.args) == 'string' and #one.args <= ARGS_BYTES
  end
  if valid then return list end
  error(("%s: must return a list of at most %d calls like { name = 'kv.set', args = '[\"a\",1]' }, with up to %d bytes of args"):format(path,
    SEEN_MAX, ARGS_BYTES), 0)
end

return examples
