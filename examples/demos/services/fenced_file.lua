-- fenced_file.lua: the resource that a lock guards. It knows nothing of the lock, and only refuses tokens older than the newest it has seen.
local function write(ctx, token, text)
  local newest = ctx.db.file:get('token') or 0
  if token < newest then
    return ctx.fail('FENCED', ('token %d is older than token %d'):format(token, newest))
  end
  ctx.db.file:put('token', token)
  ctx.db.file:put('text', text)
end

return {
  name = 'file', version = 2,
  state = { file = 'map' },
  commands = { write = { args = 'token:int text', run = write } },
  queries = { read = { args = '', run = function(ctx) return ctx.db.file:get('text') end } },
}
