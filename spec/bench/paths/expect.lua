-- expect.lua: raises an error unless a result equals the expected value, in all of its fields.

---@param expected any
---@param got any
---@param failure any the error of the call that returned `got`
local function expect(expected, got, failure)
  if type(expected) == 'table' and type(got) == 'table' then
    for key, value in pairs(expected) do expect(value, got[key]) end
    for key, value in pairs(got) do
      if expected[key] == nil then expect(nil, value) end
    end
  elseif got ~= expected then
    error(failure or ('wrong result: expected %.60s, got %.60s'):format(tostring(expected), tostring(got)), 0)
  end
end

return expect
