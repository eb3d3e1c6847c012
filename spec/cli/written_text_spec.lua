-- Text of users stays text where tidelock writes it on: JSON logs, shells, the script that repeats a seed.
local P = require 'spec.support.processes'

local p
setup(function()
  p = P.new(1)
  local file = p:write('odd.lua', [[
    return { name = 'odd', version = 1, state = {}, timers = { fail = function(_, text) error(text) end }, commands = {
      refuse = { args = 'code text', run = function(ctx, code, text) return ctx.fail(code, text) end },
      raise = { args = 'text', run = function(ctx, text) error(text) end },
      later = { args = 'text', run = function(ctx, text) ctx.after(1, 'fail', text) end },
      say = { args = 'text', run = function(ctx, text) ctx.log('%s', text) ctx.emit('said', text, text) return text end } } }]])
  p:start(1, 'node', '--cluster ' .. p.line .. ' --log-format json --machine ' .. file)
  p:ready()
end)
teardown(function() p:close() end)

-- Each text, and what a log shows of it.
local texts = {
  { 'a "b" \\ c', 'a "b" \\ c' }, { 'line\nend', 'line\nend' }, { '\27[31mred', '\27[31mred' }, { '\255Grüße\233', '\\xffGrüße\\xe9' },
  { '\0zero\0', '\\x00zero\\x00' }, { '{"level":"error"}', '{"level":"error"}' }, { "it's $(id) `id` $HOME", "it's $(id) `id` $HOME" },
}

describe('text that is written on', function()
  it('is whole in a log of JSON, one object a line', function()
    local said = {}
    for i, text in ipairs(texts) do said[i] = '"' .. text[1]:gsub('.', function(c) return ('\\%03d'):format(c:byte()) end) .. '"' end
    p:says('run ' .. p:write('say.lua', ([[
      local c = require 'tidelock.client'.new '127.0.0.1:%d'
      for _, text in ipairs { %s } do assert(c:call('odd.say', text) == text) end]]):format(p.ports[1], table.concat(said, ', '))), 0)
    local read = p:write('read.lua', ([[
      local wire = require 'tidelock.wire'
      for line in io.lines %q do
        local _, one = wire.unpack(assert(wire.json_pack(line)))
        if one.comp == 'service' then io.write(one.msg, '\0') end
      end]]):format(p:path 'node.log'))
    local wanted = {}
    for i, text in ipairs(texts) do wanted[i] = 'odd: ' .. text[2] .. '\0' end
    assert.equal(table.concat(wanted), p:says('run ' .. read, 0))
  end)

  it('gets no connection options in the error of a service, unlike a hint of tidelock', function()
    local to, text = ' --to 127.0.0.1:' .. p.ports[1], 'my tidelock backup guide'
    p:says(("call odd.refuse SOLD_OUT '%s'%s"):format(text, to), 1, text)
    p:says(("call odd.refuse NOT_FOUND '%s'%s"):format(text, to), 5, text)
    p:says(("call odd.raise '%s'%s"):format(text, to), 1, text)
    p:says(("call odd.later '%s'"):format(text), 0)
    p:wait('the timer fails', function() return select(2, p:run 'status'):find 'FAILED' end)
    p:says('status' .. to, 0, text)
    p:says('token revoke nobody' .. to, 5, 'tidelock token list' .. to)
    p:says('members remove 9' .. to, 5, '(tidelock members' .. to)
  end)

  it('is one word for the command of watch', function()
    local from = p:says('call odd.say start --json', 0):match '"index":(%d+)'
    p:write('text', texts[7][1])
    p:says('call odd.say "$(cat ' .. p:path 'text' .. ')"', 0)
    local status, said = p:run(('watch odd.said --from %s -- sh -c \'printf "%%s|%%s" "$TIDELOCK_KEY" "$TIDELOCK_DATA"; exit 9\''):format(from))
    assert.same({ 9, texts[7][1] .. '|' .. texts[7][1] }, { status, said:match '^[^\n]-|[^\n]-HOME' })
  end)

  it('is a comment in a script that repeats a seed, whatever the file is called', function()
    local file = p:path "it's\nos.exit(7) --.lua"
    local text = "return { name = 'bad', version = 1, state = { m = 'map' }, commands = { put = function(ctx) ctx.db.m:put('a', 1) end },\n"
      .. "invariant = function(ctx) if ctx.db.m:get('a') then return nil, 'a \\27[1m is there' end return true end }"
    p:write(file:sub(#p.dir + 2), text)
    local _, said = p:run(('sim "$(printf %%s %s)" --seed 1 --shrink --json'):format("'" .. file:gsub("'", "'\\''") .. "'"))
    local script = said:match '"scenario":"(.-%.seed1%.lua)"'
    assert.truthy(script, said)
    assert.equal(1, (p:run(('run --mode sim "$(ls -d %s/*seed1.lua)"'):format(p.dir))))
  end)
end)
