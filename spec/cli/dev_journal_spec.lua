-- The log that dev keeps for its page. spec/live/page/game.mjs reads it in a browser.
local P = require 'spec.support.processes'
local json = require 'dkjson'

local SERVICE = [[
local function look(row) return row.%s end return { name = 'talk', version = 1, commands = { -- check: as it is
  say = function(_, text) print(text) end,
  crash = function() return look(nil) + 1 end } }]]

describe("the log of dev's page", function()
  local p, url, to
  setup(function()
    p = P.new(0)
    p:background('dev --nodes 1 ' .. p:write('talk.lua', SERVICE:format 'a'), 'dev', ('TMPDIR=%s '):format(p.dir))
    p:wait('dev is ready', function() return p:read 'dev.said':find 'In a browser' end)
    url, to = p:read 'dev.said':match 'In a browser, (%S+)', p:read 'dev.said':match 'TIDELOCK_TO=(%S+)'
  end)
  teardown(function()
    P.sh('kill -INT ' .. p:read 'dev.group':match '%d+')
    p:wait('dev has ended', function() return io.open(p:path 'dev.status') end)
    p:close()
  end)

  local function await(kind, pattern)
    p:wait(pattern, function()
      local _, body = P.sh(('curl -s -m 60 %slog.json'):format(url))
      for _, entry in ipairs(json.decode(body)) do
        if entry.kind == kind and entry.text:find(pattern) then return true end
      end
    end)
  end

  it('has prints, failures with their tracebacks, and the result of each save', function()
    p:says('call talk.say hello --to ' .. to, 0)
    await('print', '^talk.lua:2: hello$')
    p:run('call talk.crash --to ' .. to)
    await('error', 'talk.crash FAILED.*\nservice traceback:.*talk.lua:3')
    p:write('talk.lua', SERVICE:format '!')
    await('error', "talk.lua:1: .*near '!'")
    p:write('talk.lua', SERVICE:format 'b')
    await('saved', '^talk deployed again')
  end)

  -- Returns the log after a script has said something through `cli`, and what the terminal got.
  local function log_after(code)
    local script = p:write('script.lua', ([[local files = {}
      local cli = require 'cli.dev_journal'.new(files, require 'cli.cli')
      %s
      print(files['/log.json'].body)]]):format(code))
    local _, body = P.sh(('%s run %s 2> %s'):format(P.BIN, script, p:path 'terminal'))
    return json.decode(body), p:read 'terminal'
  end

  it('keeps the latest 200 entries', function()
    local entries = log_after 'for i = 1, 450 do cli.say(i) end'
    assert.same({ 200, '251', '450' }, { #entries, entries[1].text, entries[200].text })
  end)

  it('shortens a long entry without leaving half a character', function()
    local entries, terminal = log_after "cli.say('x' .. ('é'):rep(5000))"
    assert.equal('x' .. ('é'):rep(3999) .. '\\xc3 … (the terminal has the rest)', entries[1].text)
    assert.matches(('é'):rep(5000), terminal, 1, true)
  end)
end)
