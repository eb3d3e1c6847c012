-- tools/check/callees.lua: what the functions of an analysed service reach through ctx.call, directly or not.
local callees = {}

---@param is lint.module
---@param short string the name of a command or query
---@return table<string, true>
local function direct(is, short) return is.callees['commands.' .. short] or is.callees['queries.' .. short] or is.callees.apply or {} end

---@param is lint.module
---@param names table<string, true> what a function of `is` calls itself
---@param found table<string, true>
---@return table<string, true> found
local function follow(is, names, found)
  for name in pairs(names) do
    local mount, short = name:match '^([^.]*)%.(.*)$'
    local owner = not found[name] and (mount == is.mount and is or is.others[mount])
    found[name] = true
    if owner then follow(owner, direct(owner, short), found) end
  end
  return found
end

--- Returns the set of names that a command or query reaches. A computed name is '?'.
---@param is lint.module
---@param short string
---@return table<string, true>
function callees.of_name(is, short) return follow(is, direct(is, short), {}) end

return callees
