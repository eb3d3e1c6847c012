-- indexes/shop.lua: versions of a service that keep the same rows and differ in their indexes (sim/deploys/indexes.lua).
local function upper(_, row) return row.code:upper() end
local function price_and_tags(_, row) return row.price, unpack(row.tags) end

-- By version: indexes come, go, and become others under the same name. Versions 2 and 4 say exactly what the rows are.
local declared = {
  { row = '[price:any] ...', index = { price = 'price' } },
  { index = { price = 'price', tag = 'tags[]', some = upper }, row = 'price:int(0..) code:text(1..) tags[](3..3)' },
  { row = '[tags:any[]] [code:any] ...', index = { tag = 'tags[]', some = price_and_tags }, unique = { 'code' } },
  { index = { some = 'tags[]' }, unique = { 'code', 'price' }, row = 'price:int code tags[] [note]' },
  'map',
}

-- The keys of a row in an index of a version.
local function keys_of(version, name, key, row)
  local how = declared[version].index[name] or name
  if type(how) == 'function' then return { how(key, row) } end
  local field = how:match '^(%a+)%[%]$'
  return field and row[field] or { row[how] }
end

-- Returns the contents that an index must have by the rows: a set of texts, and how many there are.
local function expected(items, version, name)
  local set, count = {}, 0
  for key, row in items:pairs() do
    for _, one in ipairs(keys_of(version, name, key, row)) do
      local text = type(one) .. ' ' .. one .. ' ' .. key
      if not set[text] then set[text], count = row, count + 1 end
    end
  end
  return set, count
end

-- Returns the fault of an index; nil: it has none.
local function wrong(items, version, name)
  local set, count = expected(items, version, name)
  local values, found = {}, 0
  for text in pairs(set) do values[text:match '^%a+ [^ ]+'] = true end
  if items:count(name) ~= count then return ('%s counts %d keys, not %d'):format(name, items:count(name), count) end
  for value in pairs(values) do
    local kind, text = value:match '^(%a+) (.+)'
    for key, row in items:by(name, kind == 'number' and tonumber(text) or text) do
      local is = set[value .. ' ' .. key]
      if not is or is.price ~= row.price then return ('%s has %s under %s'):format(name, key, value) end
      found = found + 1
    end
  end
  return found ~= count and ('%s gives %d rows, not %d'):format(name, found, count) or nil
end

return function(version)
  local names = {}
  if declared[version] ~= 'map' then
    for name in pairs(declared[version].index) do names[#names + 1] = name end
    for _, name in ipairs(declared[version].unique or {}) do names[#names + 1] = name end
  end
  return {
    name = 'shop', version = version, state = { items = declared[version] },
    commands = {
      put = { args = 'key price:int code tag ttl:int=0', run = function(ctx, key, price, code, tag, ttl)
        ctx.db.items:put(key, { price = price, code = code, tags = { tag, 'all', tag .. price % 3 } },
          ttl > 0 and { ttl = ttl } or 'no_expiry')
      end },
      del = { args = 'key', run = function(ctx, key) return ctx.db.items:del(key) end },
      wrong = function(ctx) -- a row that is none, where the version says so: nothing may be left of it
        if version ~= 2 and version ~= 4 then return 'BAD_ARGS' end
        local ok, err = pcall(ctx.db.items.put, ctx.db.items, 'wrong', { price = 1, code = 'wrong', tags = { 1 } })
        return (ok or ctx.db.items:has 'wrong') and 'STORED' or err.code
      end,
      swap = { args = 'one other', run = function(ctx, one, other) -- their codes and prices
        local a, b = ctx.db.items:take(one), ctx.db.items:take(other)
        if a and b then a, b = b, a end
        if a then ctx.db.items:put(one, a) end
        if b then ctx.db.items:put(other, b) end
      end },
    },
    queries = {
      look = function(ctx)
        for _, name in ipairs(names) do
          local why = wrong(ctx.db.items, version, name)
          if why then return { version, why } end
        end
        return { version }
      end,
      twice = function(ctx) -- whether two rows have one code, or one price
        local seen = { map = true }
        for _, row in ctx.db.items:pairs() do
          if seen[row.code] then seen.code_twice = true end
          if seen[row.price] then seen.price_twice = true end
          seen[row.code], seen[row.price] = true, true
        end
        return { seen.code_twice or false, seen.price_twice or false }
      end,
    },
  }
end
