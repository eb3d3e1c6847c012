-- The tables of the service API (src/script/host/ctx.h, map_methods.h): released rows stay, and the host, the editor types, the manual
-- and `tidelock help` agree with every row.
-- GOLDEN=rewrite (make types) rewrites the editor types.
local P, machine = require 'spec.support.processes', require 'spec.support.machine'

local function read(path)
  local file = assert(io.open(path, 'rb'))
  local text = file:read '*a'
  file:close()
  return text
end

local RELEASED = {
  index = '1 command query policy', term = '1 command query', now = '1 command query policy workload', session = '1 command query',
  id = '1 command', at = '1 command', after = '1 command', cancel = '1 command', emit = '1 command', fail = '1 command query workload',
  call = '1 command query', log = '1 command query policy workload', random = '1 command query policy workload', client = '1 workload',
  map = '1 command query workload', db = '1 command query policy', user = '2 command query', uuid = '2 command',
}

local function evaluate(expression)
  local status, bytes = P.sh(P.BIN .. ([[ run -e 'local api = require "tidelock.api" io.write(require "tidelock.wire".pack(%s))']])
    :format(expression))
  assert.equal(0, status)
  return (machine.unpack(bytes))
end

local api = evaluate '{ ctx = api.ctx, flow = api.flow, map = api.map, hooks = api.hooks }'
local NEWEST = tonumber(machine.C.RUNTIME_NEWEST)

describe('the table of ctx', function()
  it('has exactly the released rows in runtimes 1 and 2', function()
    local found = {}
    for _, member in ipairs(api.ctx) do
      local row = tostring(member.runtime)
      for _, place in ipairs { 'command', 'query', 'policy', 'workload' } do row = member.places[place] and row .. ' ' .. place or row end
      found[member.name] = member.runtime <= 2 and row or nil
    end
    assert.equal('1 workload', found.results) -- no entry can see it
    found.results = nil
    assert.same(RELEASED, found)
  end)

  it('gives the released error for an unknown member', function()
    for runtime, added in ipairs { '', 'user uuid ' } do
      local m = machine.new { runtime = runtime, m = "return { name = 'm', version = 1, commands = { c = function(ctx) return ctx.x end } }" }
      assert.equal('index term now session id at after cancel emit fail call log random ' .. added .. 'map db',
        select(2, m:call 'm.c').message:match "ctx has no field 'x'; there are (.*)")
    end
  end)
end)

describe('the table of the methods of maps', function()
  local FIRST = 'get has put del take add update clear len first last pairs range'
  local SECOND = FIRST .. ' page list sum need insert patch'

  -- Returns a machine whose command c and query q run this code, with the maps `plain` and, from runtime 2, `indexed`.
  local function running(runtime, code)
    return machine.new { runtime = runtime, m = ([[
      local function run(ctx, name, ...) local plain, indexed = ctx.db.plain, %s %s end
      return { name = 'm', version = 1, state = { plain = 'map', indexed = %s }, commands = { c = run }, queries = { q = run } }]])
      :format(runtime > 1 and 'ctx.db.indexed' or 'nil', code, runtime > 1 and "{ index = { n = 'key[1]' } }" or 'nil') }
  end

  local function refusal(m, ...) return select(2, m:call('m.c', ...)).message end

  it('gives the released errors for an unknown method', function()
    for runtime, names in ipairs { FIRST, SECOND, SECOND } do
      local m = running(runtime, 'return plain[name]')
      assert.equal(names, refusal(m, 'x'):match "a map has no method 'x'; there are (.*)")
      assert.matches(runtime > 1 and "this map has no index for 'by'" or "a map has no method 'by'", refusal(m, 'by'))
      assert.matches(runtime > 1 and 'write map:get%(7%)' or "a map has no method 'number'", refusal(m, 7))
    end
    for runtime = 2, 3 do
      assert.equal(SECOND .. ' by count one', refusal(running(runtime, 'return indexed.x'), 'x'):match 'there are (.*)')
    end
  end)

  it('offers each method from its runtime on', function()
    for runtime = 1, NEWEST do
      local plain, indexed = running(runtime, 'return type(plain[name])'), runtime > 1 and running(runtime, 'return type(indexed[name])')
      for _, method in ipairs(api.map) do
        local title = method.name .. ' in runtime ' .. runtime
        assert.equal(method.runtime <= runtime and method.kind ~= 'INDEXED', plain:call('m.c', method.name) == 'function', title)
        assert.equal(method.runtime <= runtime and indexed and true, indexed and indexed:call('m.c', method.name) == 'function', title)
      end
    end
  end)

  it('keeps the released order in which pairs visits methods', function()
    local m = running(3, [=[local set, list = {}, {}
      for word in name:gmatch '%S+' do set[plain[word]], set[indexed[word]] = word, word:upper() end
      for _, word in pairs(set) do list[#list + 1] = word end
      return table.concat(list, ' ')]=])
    local order = 'get has put del take update clear len first last add pairs range page list sum need insert patch'
    assert.equal(order .. ' ' .. order:upper(), m:call('m.c', SECOND))
  end)

  it('says how many arguments each method takes, and whether it writes', function()
    local m = running(NEWEST, 'indexed[name](indexed, 1, 2, 3, 4, 5, 6, 7, 8, 9)')
    for _, method in ipairs(api.map) do
      local _, count = method.type:match '%b()':sub(2, -2):gsub('%b{}', ''):gsub('%b()', ''):gsub(':', '')
      assert.matches(('indexed:%s: takes at most %d argument'):format(method.name, count), refusal(m, method.name))
      local in_query = select(2, m:query('m.q', method.name)).message
      assert.equal(not method.places.query, in_query:find 'a query does not write' ~= nil, method.name)
    end
  end)
end)

describe('the service API', function()
  it('is in the editor types', function()
    local path = 'lua/tidelock/types.lua'
    local wanted = read(path)
    for object in pairs(api) do
      local before, after = wanted:match('^(.*\n%-%-%-@class tidelock%.' .. object .. '\n).-(\n\n.*)$')
      wanted = before .. evaluate(('require "internal.service_types".members("%s", "tidelock.%s")'):format(object, object)) .. after
    end
    if os.getenv 'GOLDEN' == 'rewrite' then
      local file = assert(io.open(path, 'wb'))
      file:write(wanted)
      file:close()
    end
    assert(read(path) == wanted, path .. ' is out of date: run make types')
  end)

  it('is in the manual', function()
    local wanted, found = {}, {}
    for _, member in ipairs(api.ctx) do wanted['ctx.' .. member.name] = true end
    for _, member in ipairs(api.map) do wanted['map:' .. member.name] = true end
    for head in read 'lua/help/api.md':gmatch '\n%- (`[^\n]-`):%s' do
      for name in head:gmatch '`(%l+[.:][%l_]+)' do found[name] = (name:find '^ctx%.' or name:find '^map:') and true or nil end
    end
    assert.same(wanted, found, 'lua/help/api.md must list each member')
    for _, member in ipairs(api.flow) do assert.matches('flow%.' .. member.name .. '%f[^%w_]', read 'lua/help/flows.md') end
  end)

  it('has each later member in the changelog, under the version that brings its runtime', function()
    local sections, missing = {}, {}
    for section in read 'lua/help/changelog.md':gsub('\n## ', '\0'):gmatch '%Z+' do
      local runtime = section:match 'This version brings runtime (%d+)'
      if runtime then sections[tonumber(runtime)] = section end
    end
    for object, prefix in pairs { ctx = 'ctx.', map = 'map:', flow = 'flow.' } do
      for _, member in ipairs(api[object]) do
        local name, section = prefix .. member.name, sections[member.runtime] or ''
        if member.runtime > 1 and not section:find('`' .. name .. '`', 1, true) then missing[name] = member.runtime end
      end
    end
    assert.same({}, missing, 'lua/help/changelog.md must name each member under the version that brings its runtime')
  end)

  it('has the members that a flow gets', function()
    local wanted, m = {}, machine.new { m = [[return { name = 'm', version = 1,
      flows = { f = function(flow) local kinds = {} for name, is in pairs(flow) do kinds[name] = type(is) == 'function' end return kinds end },
      commands = { start = function(ctx) ctx.start('f', 'a') end }, queries = { get = function(ctx) return ctx.flow('a').result end } }]] }
    for _, member in ipairs(api.flow) do wanted[member.name] = member.kind == 'FUNCTION' end
    m:call 'm.start'
    m:due()
    assert.same(wanted, m:query 'm.get')
  end)

  it('is explained by tidelock help', function()
    local p = P.new(0)
    finally(function() p:close() end)
    p:says('help map:put', 0, 'map:put(key: tidelock.key, value: tidelock.value, expiry?: tidelock.put_expiry)\n', 'Stores the row',
      '\nQueries cannot use it.')
    p:says('help ctx.emit', 0, 'ctx.emit(topic: string, key?: string,', 'tidelock help api')
    p:says('help ctx.user', 0, 'ctx.user: string?\n')
    p:says('help flow.sleep', 0, 'flow.sleep(duration', 'tidelock help flows')
    p:says('help flow.restart', 0, 'flow.restart(input?')
    p:says('help ctx.db.rows:by', 0, 'map:by(index')
    p:says('help map:ptu', 2, 'did you mean map:put?')
    p:says('help map:set', 2, 'did you mean map:put?')
    p:says('help ctx.nothing', 2, 'ctx has index term now')
    p:says('help kv.set', 2, 'tidelock code kv')
  end)
end)
