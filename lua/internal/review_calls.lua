-- internal/review_calls.lua: the part of a deploy's review that finds the calls that the deploy breaks.
--
-- Deployed code may be someone else's, so it must never run outside the sandbox: calls come from bytecode, and callees from shapes.
local deploy, literal_calls = require 'internal.deploy', require 'internal.literal_calls'
local call_arity, wire, sorted = require 'internal.call_arity', require 'tidelock.wire', require 'internal.names'.sorted

local review_calls = {}

local CANNOT_READ = { none = true, work = true, backup = true } -- roles

-- What to do about a wrong number of arguments, by the side that is being deployed.
local ADVICE = {
  callee = { few = 'make the new argument optional until $caller passes it',
    many = 'keep the argument as optional until $caller no longer passes it' },
  caller = { few = 'pass what is missing, or first deploy $callee with that argument as optional',
    many = 'pass fewer, or first deploy $callee with the new argument as optional' },
  both = { few = 'change the call, or `args`', many = 'change the call, or `args`' },
}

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
    -- Of services that call each other, one has to come first.
    table.insert(review.notes, ("%s: the service '%s' is not deployed; deploy it, too"):format(prefix, call.mount))
  elseif not answers(shape, call.name) then
    review:warn('call', ("%s: there is no '%s.%s'; define it, or change the call"):format(prefix, call.mount, call.name))
  end
end

---@param review internal.review
---@param caller string a mount
---@param call internal.literal_call
---@param arity internal.arity
---@param mismatch 'few'|'many'
local function warn_of_count(review, caller, call, arity, mismatch)
  local side = caller == call.mount and 'both' or caller == review.built.mount and 'caller' or 'callee'
  local advice = ADVICE[side][mismatch]:gsub('%$(%a+)', { caller = caller, callee = call.mount })
  local passed = call.count == 1 and '1 argument' or call.count .. ' arguments'
  local allowed = mismatch == 'few' and 'needs ' .. arity.least or 'takes at most ' .. arity.most
  local declared = arity.fields[1] and (' (%s)'):format(arity.text) or ''
  local may_be_nil = mismatch == 'many' and call.last == 'unknown' and call.count == arity.most + 1
  local condition = may_be_nil and ' unless its last argument is nil' or ''
  review:warn('call', ("a call in %s will fail%s: %s: ctx.call passes %s, and '%s.%s' %s%s; %s"):format(caller, condition, call.place, passed,
    call.mount, call.name, allowed, declared, advice))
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

--- Warns if a call of the new code has a wrong number of arguments, unless the deployed code has the same mistake.
---@param review internal.review
---@param call internal.literal_call
---@param shape table the callee's
---@param earlier internal.literal_call[] the deployed code's calls of the same function
local function check_count(review, call, shape, earlier)
  local arity = call_arity.of(shape, call.name)
  local mismatch = call_arity.mismatch(call, arity)
  if not mismatch then return end
  local old_shape = call.mount == review.built.mount and review.before.shape or shape
  for _, old in ipairs(earlier) do
    if old.count == call.count and call_arity.mismatch(old, call_arity.of(old_shape, call.name)) then return end
  end
  warn_of_count(review, review.built.mount, call, arity, mismatch)
end

---@param call internal.literal_call
---@param earlier internal.literal_call[] the deployed code's calls of the same function
---@return boolean
local function is_unchanged(call, earlier)
  for _, old in ipairs(earlier) do
    if not call.count or old.count == call.count and old.last == call.last then return true end
  end
  return false
end

---@param review internal.review
local function check_callees(review)
  local mount = review.built.mount
  local old_calls, callees = {}, {}
  for _, call in ipairs(literal_calls.find(review.before)) do
    local name = call.mount .. '.' .. call.name
    old_calls[name] = old_calls[name] or {}
    table.insert(old_calls[name], call)
  end
  for _, call in ipairs(literal_calls.find(review.built)) do
    local earlier = old_calls[call.mount .. '.' .. call.name] or {}
    if call.mount == mount then
      check_count(review, call, review.built.shape, earlier)
    elseif not is_unchanged(call, earlier) then
      if callees[call.mount] == nil then callees[call.mount] = fetch(review, call.mount) or false end
      local callee = callees[call.mount]
      if callee and not earlier[1] then check_call(review, mount, call, callee.shape) end
      if callee and callee.shape then check_count(review, call, callee.shape, earlier) end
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

--- Checks another service's call of a function that the deployed code has.
---@param review internal.review
---@param caller string a mount
---@param call internal.literal_call
local function check_incoming(review, caller, call)
  check_call(review, caller, call, review.built.shape)
  local arity = call_arity.of(review.built.shape, call.name)
  local mismatch = call_arity.mismatch(call, arity, call_arity.of(review.before.shape, call.name))
  if mismatch then warn_of_count(review, caller, call, arity, mismatch) end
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
        if worked then check_incoming(review, one.mount, call) end
      end
    end
  end
end

--- Whether a function may be gone, or refuses a number of arguments that it took.
---@param old table a shape
---@param new table
---@return boolean
local function may_break_callers(old, new)
  for _, kind in ipairs { 'commands', 'queries' } do
    for name in pairs(old[kind]) do
      if not answers(new, name) then return true end
    end
    for name in pairs(new[kind]) do
      local was, is = call_arity.of(old, name), call_arity.of(new, name)
      if answers(old, name) and (is.least > was.least or is.most < was.most) then return true end
    end
  end
  return old.apply and not new.apply
end

---@param review internal.review
function review_calls.check(review)
  local old, new = review.before.shape, review.built.shape
  if not new then return end
  check_callees(review)
  if old and may_break_callers(old, new) then check_callers(review) end
end

--- Warns of an argument that has another position, because clients that pass arguments in order would fill the wrong one.
---@param review internal.review
function review_calls.check_order(review)
  local old, new = review.before.shape, review.built.shape
  if not (old and new) then return end
  for _, kind in ipairs { 'commands', 'queries' } do
    for _, name in ipairs(sorted(old[kind])) do
      local was, is, positions = call_arity.of(old, name), call_arity.of(new, name), {}
      for position, field in ipairs(is.fields) do positions[field.name] = position end
      for position, field in ipairs(was.fields) do
        if (positions[field.name] or position) ~= position then
          review:warn('reordered', ("'%s' was argument %d of %s, and is now argument %d (%s), so existing callers pass it in the wrong place; "
            .. 'keep the order, and add arguments at the end'):format(field.name, position, name, positions[field.name], is.text))
          break
        end
      end
    end
  end
end

return review_calls
