-- What a deploy stops at, and the options that pass it: in the command, in a script, and at a node's first start.
local P, json = require 'spec.support.processes', require 'dkjson'

local CLUB = [[
local LEVELS = { %s { name = 'basic' }, { name = 'gold' } }
local M = { name = 'club', version = %d, constants = { LEVELS = LEVELS }, state = { members = 'map', %s }, commands = {} }
function M.init(ctx)
  ctx.state.members.ann = { level = LEVELS[2] }
  for map in pairs(M.state) do ctx.db[map]:put(1, { price = '5' }) end
end
function M.commands.nothing() end
%s
return M]]
local FREE, MAPS = "{ name = 'free' },", "a = 'map', b = 'map'"
local LOSES = 'local last = 0 function M.commands.next() last = last + 1 return last end'

describe('the checks of a deploy', function()
  local p

  local function club(version, edits)
    return p:write(('club%d.lua'):format(version), CLUB:format(edits.level or '', version, edits.maps or MAPS, edits.more or ''))
  end
  local function start(words)
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, words))
    p:ready()
  end

  before_each(function()
    p = P.new(1)
    p.checks_code = true
  end)
  after_each(function() p:close() end)

  it('list all that they find, and let only the named options pass', function()
    start(club(1, {}))
    local deploy = 'deploy ' .. club(2, { level = FREE, maps = '', more = LOSES })
    local options = '--accept check@2 --drop a --drop b --accept shifted@2'
    for _, more in ipairs { '', ' --yes', ' --dry-run', ' --accept check@1 --accept shifted@3 --drop members' } do
      p:says(deploy .. more, 6, '  check: ', '  drop: this would remove club.b with 1 row', '  shifted: rows store LEVELS[2]',
        'add: ' .. options .. '\n')
    end
    local stops = json.decode(p:says(deploy .. ' --json --accept check@2 --drop a --accept shifted@2', 6):match '{"error.*').error.stops
    assert.same({ 1, 'drop', '--drop b' }, { #stops, stops[1].kind, stops[1].option })
    p:says(deploy .. ' --accept shiftet@2', 2, 'the kinds are')
    p:says(deploy .. ' --accept shifted', 2, 'KIND@VERSION')
    p:says(deploy .. ' --dry-run ' .. options, 0)
    p:says(deploy .. ' ' .. options, 0, 'club is version 2', 'removed club.a')
  end)

  it('pass on the options for what only the cluster finds', function()
    start(club(1, {}))
    local deploy = 'deploy ' .. club(2, { maps = "a = { row = 'price:int' }", more = 'M.migrate = { [2] = function() end }' })
    p:says(deploy, 6, '--drop b')
    p:says(deploy .. ' --drop b --accept misfits@1', 6, '--accept misfits@2')
    p:says(deploy .. ' --drop b --accept misfits@2', 0)
  end)

  it('stop a first start, but no restart', function()
    local file = club(1, { more = LOSES })
    p:says(('start --trust-local --id 1 --data %s --listen 127.0.0.1:%d --cluster %s --machine %s')
      :format(p:path 'n1', p.ports[1], p.line, file), 78, 'add: --accept check@1')
    start(file .. ' --accept check@1')
    p:stop(1)
    start(file)
  end)

  for _, mode in ipairs { 'sim', 'live' } do
    it('stop a script in mode ' .. mode, function()
      local script = p:write('script.lua', [[
        local cluster = require 'tidelock.cluster'
        print(pcall(cluster, { nodes = 1, machine = arg[1] }))
        local c = cluster { nodes = 1, machine = arg[1], accept = { 'check@1' } }
        print(select(2, c:deploy(arg[2])).message)
        assert(c:deploy(arg[2], { accept = { 'shifted@2' }, drop = { 'a', 'b' } }))]])
      p:says(('run --mode %s %s %s %s'):format(mode, script, club(1, { more = LOSES }), club(2, { level = FREE, maps = '' })), 0,
        "add: accept = { 'check@1' }", "add: accept = { 'shifted@2' }, drop = { 'a', 'b' }")
    end)
  end
end)
