-- spec/support/open_selector.lua: the source of a function for services that take selectors as arguments, which cannot contain ctx.all.
--
-- open(ctx, keys) writes ctx.all for each open end. With `is_prefix`, a string selects the keys that begin with it. The source is one line
-- without a line break, so the service's line numbers stay.
return (([[
local function open(ctx, keys, is_prefix)
  if keys == nil then return ctx.all end
  if is_prefix and type(keys) == 'string' then return { prefix = keys } end
  if type(keys) ~= 'table' or keys.prefix ~= nil then return keys end
  if keys[1] ~= nil then
    local list = { unpack(keys) }
    list[#list + 1] = ctx.all
    return list
  end
  if keys.from == nil and keys.to == nil then return keys end
  return { from = keys.from == nil and ctx.all or keys.from, to = keys.to == nil and ctx.all or keys.to }
end
]]):gsub('%s+', ' '))
