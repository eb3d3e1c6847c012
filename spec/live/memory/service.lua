-- The service of generated.py and loads.py. A command names a run of keys and makes their values itself, so requests stay small.
local app = { name = 'app', version = 1, commands = {}, queries = {}, timers = { due = function() end }, tasks = { job = { tries = 3 } },
  state = { rows = 'map', timers = 'map', tagged = { row = 'tag:any text:any', index = { tag = 'tag' } } } }
local DAY_MS, TAG_BYTES_MAX = 86400000, 300

local function filler(_, size) return ('v'):rep(size) end

local function remove(ctx, kind, key)
  local timer = kind == 'timers' and ctx.db.timers:get(key)
  if timer then ctx.cancel(timer) end
  ctx.db[kind]:del(key)
end

local WRITERS = {
  rows = function(ctx, key, text) ctx.db.rows:put(key, text) end,
  tagged = function(ctx, key, text) ctx.db.tagged:put(key, { tag = key * 40503 % 65536 .. text:sub(1, TAG_BYTES_MAX), text = text }) end,
  timers = function(ctx, key, text)
    remove(ctx, 'timers', key)
    ctx.db.timers:put(key, ctx.after(DAY_MS + key % 1000, 'due', text))
  end,
  tasks = function(ctx, _, text) ctx.task('job', text) end,
}

function app.commands.write(ctx, kind, first, count, size)
  local text = filler(ctx, size)
  for key = first, first + count - 1 do WRITERS[kind](ctx, key, text) end
end

-- Spares about one key in `spared`, or none if that is 0. With a `scatter` of 0, the spared keys are evenly spaced.
function app.commands.delete(ctx, kind, first, count, spared, scatter)
  for key = first, first + count - 1 do
    local place = scatter == 0 and key or (key % 65521 + scatter) * (key % 251 + scatter) % 65537
    if spared == 0 or place % spared > 0 then remove(ctx, kind, key) end
  end
end

function app.commands.accept(ctx, text) ctx.db.rows:put(-1, text) end

function app.commands.announce(ctx, count, size)
  for key = 1, count do ctx.emit('news', 'k' .. key, filler(ctx, size)) end
end

function app.queries.scan(ctx, rows)
  local bytes = 0
  for _, text in ctx.db.rows:pairs() do
    bytes, rows = bytes + #text, rows - 1 - #text / 100
    if rows <= 0 then break end
  end
  for i = 1, 1000000 do bytes = bytes + i % 2 end -- so that the query is long even if it finds few rows
  return bytes
end

-- Holds `bytes` in strings of each size in turn. A few of each size survive, so the heap is left with holes.
local function hold(_, bytes, sizes)
  local survivors = {}
  for _, size in ipairs(sizes) do
    local strings, tail = {}, ('.'):rep(size)
    for i = 1, bytes / (size + 50) do strings[i] = i .. tail end
    for i = 1, #strings, math.ceil(30000 / size) do table.insert(survivors, strings[i]) end
  end
  return #survivors
end

app.commands.hold, app.queries.hold_long = hold, hold
app.commands.answer, app.queries.text = filler, filler

return app
