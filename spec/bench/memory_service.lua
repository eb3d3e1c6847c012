-- memory_service.lua: the service of memory.lua. Redis runs the same commands as a script. Each one handles `count` keys from `first` on.
local app = { name = 'app', version = 1, edition = 2, commands = {}, queries = {} }
app.state = { rows = 'map', parts = 'map', position = 'map', users = { row = 'name bio' } }

local function scramble(i) return i * i % 1000003 * 7919 + i end

function app.commands.set(ctx, key, value) ctx.db.rows:put(key, value) end

-- The keys are multiplied by `stride` modulo `total`, so that a prime stride scatters them.
function app.commands.put(ctx, first, count, size, stride, total)
  local value = string.rep('x', size)
  for i = first, first + count - 1 do ctx.db.rows:put(i * stride % total, value) end
end

-- Each call continues where the previous one stopped, so that identical calls rewrite all `total` rows in turn.
function app.commands.rewrite(ctx, count, size, total)
  local first = ctx.db.position:get('next') or 0
  app.commands.put(ctx, first, count, size, 1, total)
  ctx.db.position:put('next', (first + count) % total)
end

function app.commands.del(ctx, first, count, stride, total)
  for i = first, first + count - 1 do ctx.db.rows:del(i * stride % total) end
end

function app.commands.keys(ctx, first, count)
  for i = first, first + count - 1 do ctx.db.rows:put('key-00000-' .. i, string.rep('x', 64)) end
end

function app.commands.users(ctx, first, count, size)
  local bio = string.rep('x', size)
  for id = first, first + count - 1 do ctx.db.users:put(id, { name = 'user' .. id, bio = bio }) end
end

-- Deletes nine rows of ten, at random.
function app.commands.thin(ctx, first, count)
  for i = first, first + count - 1 do
    if scramble(i) % 1009 > 100 then ctx.db.rows:del(i) end
  end
end

-- Keeps one row in `period`, and deletes the others in key order.
function app.commands.keep(ctx, first, count, period)
  for i = first, first + count - 1 do
    if i % period ~= 0 then ctx.db.rows:del(i) end
  end
end

-- Replaces each row by parts of `size` bytes.
function app.commands.split(ctx, first, count, size)
  for i = first, first + count - 1 do
    local value = ctx.db.rows:take(i)
    for at = 1, #value, size do ctx.db.parts:put({ i, at }, value:sub(at, at + size - 1)) end
  end
end

-- Deletes every second row at random. Each power of two in `bit` makes another choice.
function app.commands.halve(ctx, first, count, bit)
  for i = first, first + count - 1 do
    if math.floor(scramble(i) % 1000003 / bit) % 2 == 0 then ctx.db.rows:del(i) end
  end
end

-- Holds strings until the call ends, and stores nothing.
local function hold_strings(_, first, count, size)
  local list, tail = {}, string.rep('x', size)
  for i = 1, count do list[i] = first + i .. tail end
  return #list
end

app.commands.strings = hold_strings
app.queries.read_strings = hold_strings

function app.queries.scan(ctx)
  local bytes = 0
  for _, value in ctx.db.rows:pairs(ctx.all, { limit = 20000 }) do bytes = bytes + #value end
  return bytes
end

return app
