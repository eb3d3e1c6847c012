-- internal/review_calls.lua: the part of a deploy's review that finds the literal calls between services that the deploy breaks.
--
-- The analysis loads code outside its sandbox. Deployed code may be someone else's, so another process does that, with a time limit.
local deploy, project = require 'internal.deploy', require 'internal.project'
local sys, wire = require 'tidelock.sys', require 'tidelock.wire'

local review_calls = {}

local SECONDS_MAX = 20
local CANNOT_READ = { none = true, work = true, backup = true } -- roles

---@class internal.call_comparison
---@field caller string a mount
---@field before table<string, string> bundles by mount
---@field after table<string, string>

---@param path string
---@param value table
local function write_value(path, value)
  local file = assert(io.open(path, 'wb'))
  assert(file:write(wire.pack(value)))
  assert(file:close())
end

---@param path string
---@return table
local function read_value(path)
  local file = assert(io.open(path, 'rb'))
  local _, value = wire.unpack(file:read '*a')
  file:close()
  return value
end

--- Replaces the internal.call_comparison in a file with the calls that fail only afterwards. This is the other process.
---@param path string
function review_calls.serve(path)
  if not sys.end_with_parent() then return end
  local comparison = read_value(path)
  local was_broken, broken = {}, {}
  if comparison.before[comparison.caller] then
    for _, call in ipairs(project.broken_calls(comparison.before, comparison.caller)) do was_broken[call.key] = true end
  end
  for _, call in ipairs(project.broken_calls(comparison.after, comparison.caller)) do
    if not was_broken[call.key] then broken[#broken + 1] = call end
  end
  write_value(path, broken)
end

---@param review internal.review
---@param caller string
---@param others table<string, string> deployed bundles, by mount
---@param skipped table<string, true> mounts whose code is unknown
local function compare(review, caller, others, skipped)
  local mount = review.built.mount
  local comparison = { caller = caller, before = { [mount] = review.before.bundle }, after = { [mount] = review.built.bundle } }
  for other, bundle in pairs(others) do
    comparison.before[other] = bundle
    comparison.after[other] = bundle
  end
  local path, fd = assert(sys.memory_file())
  write_value(path, comparison)
  local pid = sys.spawn({ sys.exe(), 'run', '-e', "require 'internal.review_calls'.serve(...)", path }, '/dev/null')
  local deadline = sys.now() + SECONDS_MAX
  local code
  while pid and not code and sys.now() < deadline do
    sys.sleep(0.005)
    code = sys.wait(pid, false)
  end
  if pid and not code then
    sys.kill(pid, 'KILL')
    sys.wait(pid, true)
  end
  if code == 0 then
    for _, call in ipairs(read_value(path)) do
      if not skipped[call.callee] then review:warn('call', ('a call in %s will fail: %s'):format(caller, call.text)) end
    end
  else
    table.insert(review.notes, ('the calls in %s were not checked, because the code could not be analysed'):format(caller))
  end
  sys.close(fd)
end

---@param code table an opened bundle
---@param word string
---@return boolean
local function mentions(code, word)
  for _, file in ipairs(code.files or {}) do
    if file[2]:find(word, 1, true) then return true end
  end
  return false
end

--- Returns what deploy.look does; or nil, after a note.
---@param review internal.review
---@param mount string
---@return table?
local function fetch(review, mount)
  local code, err = deploy.look(review.client, mount, 'linearizable')
  if code and (code.shape or not code.bundle) then return code end
  local why = err and err.message or 'its code cannot be loaded'
  table.insert(review.notes, ('calls between %s and %s were not checked: %s'):format(review.built.mount, mount, why))
end

---@param review internal.review
local function check_callees(review)
  local mounts = project.look_alone(review.built.bundle).called
  local bundles, skipped = {}, {}
  for _, mount in ipairs(mounts) do
    local code = fetch(review, mount)
    if code then bundles[mount] = code.bundle else skipped[mount] = true end
  end
  if mounts[1] then compare(review, review.built.mount, bundles, skipped) end
end

--- Whether the client's roles may hide services, which the list of deployed code then omits.
---@param client table
---@return boolean
local function has_partial_view(client)
  local packed = client:raw('tidelock.reach', wire.pack {}, {}, true)
  local roles = packed and select(2, wire.unpack(packed))
  if not roles then return false end
  for _, role in pairs(roles) do
    if CANNOT_READ[role] then return true end
  end
  return not roles['*']
end

---@param review internal.review
local function check_callers(review)
  local mount = review.built.mount
  local deployed = deploy.list(review.client, 'linearizable')
  if not deployed or has_partial_view(review.client) then
    table.insert(review.notes, ('services whose code you cannot read were not checked for calls of %s'):format(mount))
  end
  for _, one in ipairs(deployed or {}) do
    if one.kind == 'machine' and one.mount ~= mount then
      local code = fetch(review, one.mount)
      if code and mentions(code, mount) then compare(review, one.mount, { [one.mount] = code.bundle }, {}) end
    end
  end
end

--- Whether a function is gone, or has other arguments.
---@param old table a shape
---@param new table
---@return boolean
local function changes_interface(old, new)
  for _, kind in ipairs { 'commands', 'queries' } do
    for name, args in pairs(old[kind]) do
      if new[kind][name] ~= args then return true end
    end
  end
  return old.apply ~= new.apply
end

---@param review internal.review
function review_calls.check(review)
  local old, new = review.before.shape, review.built.shape
  if not new then return end
  if mentions(review.built, 'call') then check_callees(review) end
  if old and changes_interface(old, new) then check_callers(review) end
end

return review_calls
