-- The tools see the variables and rows of ctx.state, on a real node.
local P = require 'spec.support.processes'

describe('a service in ctx.state', function()
  local p
  local function start(directory, words)
    p:start(1, directory, ('--cluster %s %s'):format(p.line, words or ''))
    p:ready()
  end
  before_each(function()
    p = P.new(1)
    start('n', '--machine examples/tictactoe.lua --machine examples/poll.lua')
    p:says('call poll.vote tea', 0)
  end)
  after_each(function() p:close() end)

  it('works with live queries, why, export, import and a snapshot format', function()
    p:says('call tictactoe.start ann bob', 0)
    local function live(query) return ("'127.0.0.1:%d/v1/%s&live'"):format(p.ports[1], query) end
    p:stream(live 'poll/result?choice=tea', { { '"total":1', function() p:says('call poll.vote coffee', 0) end }, { '"total":2' } })
    p:stream(live 'tictactoe/game?id=1', { { '"moves":0', function() p:says('call tictactoe.move 1 ann 5', 0) end }, { '"moves":1' } })
    p:sealed()
    p:says('why poll.vars total', 0, 'cause   poll.vote "coffee"', 'line    poll.lua:11', '  before  1\n  after   2', 'cause   init of poll')
    p:says('why tictactoe.games 1', 0, 'cause   tictactoe.move 1 "ann" 5', '"moves":1')
    p:says("at last -e 'break poll.lua:11' -e 'poll.vote x --dry-run' -e 'print s.total'", 0, '<not visible here')

    local file = p:write('vars.jsonl', (p:says('export poll.vars --format jsonl', 0, '"total"'):match '[^\n]+':gsub('2', '7')))
    p:says(('import poll.vars %s --replace'):format(file), 0)
    p:says('query poll.result tea', 0, '"total":7')

    local format = ' --format examples/formats/jsonl.lua'
    p:says('deploy --dry-run' .. format, 0, 'rows (5) has survived')
    p:says('backup ' .. p:path 'backup' .. format, 0)
    p:stop(1)
    p:says(('restore %s --data %s%s'):format(p:path 'backup', p:path 'new', format), 0)
    start 'new'
    p:says('query poll.result tea', 0, '"total":7')
    p:says('call tictactoe.move 1 bob 1', 0, '"moves":2')
  end)

  it('has why name the deploy that has added a default', function()
    local text = "return { name = 'desk', version = %d, state = { cards = { row = '%s' } }, commands = {}, "
      .. "init = function(ctx) ctx.state.cards[1] = { title = 'x' } end }"
    p:says('deploy ' .. p:write('desk.lua', text:format(1, 'title')), 0)
    p:says('deploy ' .. p:write('desk.lua', text:format(2, 'title votes:int=0')), 0)
    p:sealed()
    p:says('why desk.cards 1', 0, 'cause   a deploy of desk added defaults', '"votes":0')
  end)

  it('has its variables in the summary of a deploy', function()
    local function deploy(vars)
      local text = ("return { name = 'poll', version = 4, vars = %s, state = { votes = 'map' }, apply = function() end }"):format(vars)
      return 'deploy --dry-run --accept renamed@4 ' .. p:write('poll.lua', text)
    end
    p:says('code poll', 0, 'variables\n  total   number\n')
    local said = p:says(deploy '{ open = true }', 0, '+ variable open boolean\n', '- variable total: its row stays in the map vars\n')
    assert.not_matches('- map', said, 1, true)
    said = p:says(deploy "{ 'head', 'total' }, constants = { Ring = setmetatable({}, { __index = error }), f = function() end }", 0,
      '+ variable head nil\n', '~ variable total: number -> nil; it keeps', '+ constant Ring table\n', '+ constant f function\n')
    assert.not_matches('variable 1', said, 1, true)
    p:says(deploy 'nil', 6, '- map vars: its rows are removed (1)\n', 'this would remove poll.vars with 1 row')
  end)
end)
