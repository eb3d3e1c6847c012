-- lua/tools/native/ closes all that it opened when its caller made a mistake.
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'

it('a machine that is opened at a wrong index leaves no descriptor open', function()
  local pipe = io.popen(('%s run -e \'%s\' 2>&1'):format(BIN, [[
    local machine = require "tools.native.machine"
    for _ = 1, 50 do print(select(2, pcall(machine.open, "spec", 0.5))) end
    os.execute "echo $(ls /proc/$PPID/fd | wc -l) are open"]]))
  local said = pipe:read '*a'
  pipe:close()
  assert.equal(50, select(2, said:gsub('index: wants a whole number', '')), said)
  assert.is_true(tonumber(said:match '(%d+) are open') < 30, said)
end)
