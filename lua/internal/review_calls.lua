-- internal/review_calls.lua: the part of a deploy's review that finds the literal calls between services that the deploy breaks.
--
-- Deployed code may be someone else's, so it must never run outside the sandbox: calls come from bytecode, and callees from shapes.
local deploy, literal_calls = require 'internal.deploy', require 'internal.literal_calls'
local wire = require 'tidelock.wire'

local review_calls = {}

local CANNOT_READ = { none = true, work = true, backup = true } -- roles

---@param shape table
---@param name string
---@return boolean
local function answers(shape, name)
  return shape.apply or shape.commands[name] ~= nil or shape.queries[name] ~= nil
end

--- Warns if the service or the function of a call is missing.
---@param review internal.review
---@param caller string a mount
---@param call internal.literal_call
---@param shape table? the callee's, if it is deployed
local function check_call(review, caller, call, shape)
  local prefix = ('a call in %s will fail: %s: ctx.call'):format(caller, call.place)
  if not shape then
    review:warn('call', ("%s: the service '%s' is not deployed; deploy it, too"):format(prefix, call.mount))
  elseif not answers(shape, call.name) then
    review:warn('call', ("%s: there is no '%s.%s'; define it, or change the call"):format(prefix, call.mount, call.name))
  end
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
  local mount = review.built.mount
  local was_called, callees = {}, {}
  for _, call in ipairs(literal_calls.find(review.before)) do was_called[call.mount .. '.' .. call.name] = true end
  for _, call in ipairs(literal_calls.find(review.built)) do
    if call.mount ~= mount and not was_called[call.mount .. '.' .. call.name] then
      if callees[call.mount] == nil then callees[call.mount] = fetch(review, call.mount) or false end
      local callee = callees[call.mount]
      if callee then check_call(review, mount, call, callee.shape) end
    end
  end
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
      for _, call in ipairs(literal_calls.find(fetch(review, one.mount) or {})) do
        local worked = call.mount == mount and answers(review.before.shape, call.name)
        if worked then check_call(review, one.mount, call, review.built.shape) end
      end
    end
  end
end

--- Whether a function may be gone.
---@param old table a shape
---@param new table
---@return boolean
local function removes_function(old, new)
  for _, kind in ipairs { 'commands', 'queries' } do
    for name in pairs(old[kind]) do
      if not answers(new, name) then return true end
    end
  end
  return old.apply and not new.apply
end

---@param review internal.review
function review_calls.check(review)
  local old, new = review.before.shape, review.built.shape
  if not new then return end
  check_callees(review)
  if old and removes_function(old, new) then check_callers(review) end
end

return review_calls
