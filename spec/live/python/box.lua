-- A service for python_client_spec.lua and cases.py.
local box = { name = 'box', version = 1, state = { rows = {} }, commands = {}, queries = {} }

function box.commands.emit(ctx, first, count, bytes)
  for n = first, first + count - 1 do ctx.emit('item', tostring(n), ('x'):rep(bytes)) end
end
function box.commands.large(_, bytes) return ('x'):rep(bytes) end
function box.commands.session(ctx) return ctx.session end
function box.queries.echo(_, value) return value end
box.queries.size = { args = 'text', returns = 'bytes:int', run = function(_, text) return { bytes = #text } end }
box.queries.bind = { args = 'id:int [meta:map] [title] [more:any]',
  run = function(_, id, meta, title, more) return { id = id, meta = meta, title = title, more = more } end }
box.queries.rest = { args = 'id:int values:any...', run = function() end }
function box.queries.ended(ctx, session) return ctx.db.rows:get(session) or false end
function box.on_session_end(ctx, session) ctx.db.rows:put(session, true) end

local function done(ctx, name, result, err) ctx.emit('done', name, err and err.code or result) end
box.tasks = { job = { tries = 1, lease = '1m', done = done }, brief = { timeout = '200ms', backoff = '1h', done = done } }
function box.commands.order(ctx, task, name) return ctx.task(task, name) end

return box
