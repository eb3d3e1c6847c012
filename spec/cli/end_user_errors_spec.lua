-- An end user gets the same error in a spec, in the simulator and from a node.
local P, sh = require 'spec.support.processes', require 'spec.support.sh'

local BIN = select(2, sh('realpath ' .. P.BIN)):gsub('%s', '')

local SERVICE = [[
return { name = 't', version = 1, state = { teams = 'map' },
  commands = {
    create = { allow = 'users', run = function(ctx) ctx.db.teams:insert('secret', 1) end },
    crash = { allow = 'users', run = function() error 'secret' end },
    own = { allow = 'users', run = function(ctx) ctx.fail('LATE', 'closed at a.lua:1: ', { key = 'shown' }) end } },
  queries = { find = { allow = 'users', run = function(ctx) return ctx.db.teams:need 'absent secret' end } } }]]

local CALLS = [[
local function show(_, err) print('got ' .. err.code, err.message, err.data and err.data.key, err.public) end
ann:call 't.create'
show(ann:call 't.create')
show(ann:call 't.crash')
show(ann:call 't.own')
show(ann:query 't.find')
]]

local EXPECTED = { 'EXISTS\tthis exists already\tnil\tnil',
  'SCRIPT_ERROR\tthe service could not complete this call; only its operators can see why\tnil\tnil',
  'LATE\tclosed at a.lua:1: \tshown\tnil', 'NOT_FOUND\tthis does not exist\tnil\tnil' }

describe("an end user's error", function()
  local p
  before_each(function()
    p = P.new(0)
    p:write('t.lua', SERVICE)
  end)
  after_each(function() p:close() end)

  local function errors_of(words)
    local status, said = sh(('cd %s && %s %s 2>&1'):format(p.dir, BIN, words))
    assert.equal(0, status, said)
    local list = {}
    for line in said:gmatch 'got (%u[^\n]*)' do list[#list + 1] = line end
    return list
  end

  for _, words in ipairs { 'run s.lua', 'run --mode sim s.lua' } do
    it('has no details in ' .. words, function()
      p:write('s.lua', "local ann = require 'tidelock.cluster' { nodes = 1, machine = 't.lua' }:with { user = 'dev|ann' }\n" .. CALLS)
      assert.same(EXPECTED, errors_of(words))
    end)
  end

  it('has no details in a spec, except when it is printed', function()
    p:write('t_spec.lua', "it('calls', function() local ann = require 'tidelock.test'.host 't.lua' ann.user = 'dev|ann'\n" .. CALLS .. [[
      assert.is_nil(select(2, ann:dry_run 'create').data)
      assert.same({ code = 'EXISTS', message = 'this exists already', command = 1 }, (select(2, ann:batch { { 'create' } })))
      assert.matches('hidden from the end user: t.lua:4: secret', tostring(select(2, ann:call 'crash')))
      ann.user = 'a_token'
      assert.equal('secret', select(2, ann:call 'create').data.key)
    end)]])
    assert.same(EXPECTED, errors_of 'test t_spec.lua')
  end)
end)
