-- By contents alone (script/language/contents.h): hosts whose hash seeds, heaps, garbage and tables differ on purpose give the same, byte
-- by byte.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local programs = require 'spec.support.programs'
local some = require('spec.support.seeds').some
local C = core.load 'tools/test/instrument.h'

local function source(body)
  return "local m = { name = 'm', version = 1, state = { rows = 'map' }, commands = {} }\nfunction m.commands.run(ctx, arg)\n" .. body
    .. '\nend\nreturn m'
end

local ways = { 0, C.INSTRUMENT_GC_ALWAYS, C.INSTRUMENT_GC_NEVER, C.INSTRUMENT_TABLES_HASHED, C.INSTRUMENT_TABLES_OVERSIZED,
  C.INSTRUMENT_TABLES_HASHED + C.INSTRUMENT_GC_ALWAYS, C.INSTRUMENT_TABLES_OVERSIZED + C.INSTRUMENT_HEAP_FILLED, 0 }

-- All that shows of a command: answer, cost, state.
local function look(m, name, ...)
  local before = m:status().spent
  local _, _, bytes = m:entry(4, machine.pack(name) .. machine.pack { n = select('#', ...), ... })
  return ('%s cost %d %s'):format(bytes, tonumber(m:status().spent - before), m:digest())
end

-- Runs a body in hosts of every kind, which must agree. -> the value, the error
local function everywhere(body, rounds)
  local first, m
  for i = 1, rounds or #ways do
    m = machine.new { t = source(body), instruments = ways[i % #ways + 1] }
    local one = look(m, 't.run')
    first = first or one
    assert.equal(first, one, body)
  end
  return m:call 't.run'
end

describe('by contents alone', function()
  it('are services made at random', function()
    for seed = 1, some(150) do
      local text = programs.module(seed, 3, true)
      local first = {}
      for _, instruments in ipairs(ways) do
        local m = machine.new { m = text, instruments = instruments }
        for i = 1, 3 do
          local one = look(m, 'm.c' .. i)
          first[i] = first[i] or one
          if one ~= first[i] then error(('seed %d, c%d, instruments %d:\n%s\n%s'):format(seed, i, instruments, first[i], one), 0) end
        end
      end
    end
  end)

  it('a list with holes has one length, however it was built', function()
    assert.same({ 1, 1, 1 }, (everywhere [[
      local literal, grown, thinned = { 1, nil, nil, 4 }, {}, { 1, 2, 3, 4 }
      grown[4], grown[1], thinned[2], thinned[3] = 4, 1, nil, nil
      return { #literal, #grown, #thinned }]]))
  end)

  it('an error names the least of several wrong keys', function()
    local function says(body, what)
      local _, err = everywhere(body, 24)
      assert.truthy(err.message:find(what, 1, true), err.message)
    end
    says('ctx.db.rows:put("a", 1, { ttl = 5, seconds = 3, at = 1 })', "there is no option 'at'; there is ttl")
    says("for _ in ctx.db.rows:pairs(ctx.all, { max = 5, from = 'a', order = 'desc' }) do end",
      "no option 'from'; there are limit reverse after")
    says("local t = {} t[4] = 'x' t.owner = 'x' t[7] = 'x' return table.concat(t)", 'nothing at 1, and something at 4')
    says("ctx.db.rows:list { keys = { from = 1, to = 2, [3] = 3, [4.5] = 4 } }", "there is no option 'number'; there are from to prefix")
    says('for k in pairs { [{}] = 1, [pairs] = 1, [ctx.db.rows] = 1 } do end', 'have no order')
  end)

  it('what is wrong with a module is told in one way', function()
    -- Each is in the table six times, with other names for NAME.
    for field, wrong in pairs { ["commands = { %s }"] = 'NAME = function() NAMENAMENAME.x = 1 end',
      ["commands = { %s }, x = 1"] = "NAME = { args = 'NAME:none', run = function() end, NAME = 1 }",
      ["commands = {}, timers = { %s }"] = "NAME = { every = 'NAME', run = function() end }",
      ["commands = {}, schedule = { %s }"] = "NAME = { every = '1m' }",
      ["commands = {}, state = { %s }"] = "NAME = { row = 'NAME:none', index = { NAME = '[]', z = 'NAME..' }, unique = { '' }, NAME = 1 }",
      ["commands = {}, state = { items = { %s } }"] = 'NAME = 1',
      ["commands = {}, state = { items = { index = { %s } } }"] = 'NAME = {}',
      ["commands = {}, state = { items = { row = 'x', index = { %s } } }"] = "NAME = 'NAME'",
      ["commands = {}, state = { items = { index = { %s }, unique = {} } }"] = ('NAME'):rep(50) .. " = 'x'" } do
      local all, first = {}, nil
      for i, name in ipairs { 'f', 'd', 'a', 'e', 'b', 'c' } do all[i] = wrong:gsub('NAME', name) end
      for _ = 1, 16 do
        local why = assert(machine.refusal('local aaa, bbb, ccc, ddd, eee, fff = {}, {}, {}, {}, {}, {}\n'
          .. "return { name = 'm', version = 1, " .. field:format(table.concat(all, ', ')) .. ' }', wrong:find 'NAME.x' and 2 or 3))
        first = first or why
        assert.equal(first, why)
      end
    end
  end)

  it('a table that has lost its keys can be walked, whatever its size was', function()
    for runtime = 2, 3 do
      local m = machine.new { runtime = runtime, m = [[return { name = 'm', version = 1, commands = { run = function(_, size, left)
        local t, n = {}, 0
        for i = 1, size do t['k' .. i], t[i] = i, i end
        for i = left + 1, size do t['k' .. i], t[i] = nil, nil end
        for _, value in pairs(t) do n = n + value end
        return n
      end } }]] }
      for _, size in ipairs { 40, 70, 130, 600, 1025, 5000 } do
        for left = 0, 2 do assert.equal(left * (left + 1), (m:call('m.run', size, left))) end
      end
    end
  end)

  it('the length of a list is known by what it holds', function()
    -- A field came and went, and a hole is left.
    assert.equal(1, everywhere("local seats = {} seats.open = true seats[4] = 'ada' seats.open = nil seats[1] = 'bob' return #seats", 24))
    assert.equal('1 2 4 0', everywhere "return #{ 1, nil, 3 } .. ' ' .. #{ 1, 2 } .. ' ' .. #{ 1, 2, nil, 4 } .. ' ' .. #{ nil, 2 }")
    for n = 0, 70 do
      assert.equal(n, everywhere(('local t = {} for i = %d, 1, -1 do t[i] = i end t.x = 1 return #t'):format(n), 2))
    end
    assert.same({ 1, 5, 3 }, everywhere 'local t = { 1, nil, 3 } t[#t + 1] = 5 return t')
    assert.same({ 1, 5, 3 }, everywhere 'local t = { 1, nil, 3 } table.insert(t, 5) return t')
  end)

  -- Where `#` is asked of what has no length, the message is LuaJIT's own, with the name that it would give the value.
  it('an error of # reads as ever', function()
    local bodies = { 'return #nil', 'local x return #x', 'return #arg', 'return #arg.x', 'return #(arg or nil)', 'return #m.commands.nope',
      'local t = {} return #t.a', 'local t = { a = {} } return #t.a.b', 'local t = { {} } return #t[1].b', 'local t = {} return #t[1]',
      'local x local function f() return #x end f()', 'local t = {} return #t:a()', 'return #true', 'return #5', 'local x = 5 return 1 + #x',
      'for i = 1, 2 do local y = #i end', 'for _, v in ipairs { 1 } do local y = #v end', 'return #(5 + 1)', 'return (#"abc").x',
      'local n = #"abc" return n.x', 'return (#"abc")()', 'return (#"abc"):x()', 'local a, b = 1 return #a + #b',
      'local t = {} t.x = #t.y', 'return { #arg }', 'local f = function(...) return #... end f()', 'return #tostring', 'return -#arg',
      'local a = {} a = a.b return #a', 'local x = arg and 1 or arg return #x', 'return ("a" .. #arg)', 'if #arg > 1 then end' }
    for _, body in ipairs(bodies) do
      local text = source(body)
      local plain = { pcall(assert(loadstring(text, '=module.lua'))().commands.run) }
      local _, err = machine.new({ t = text }):call 't.run'
      assert.equal(plain[2], err and err.message, body)
    end
  end)

  -- A list that is new, and that somebody else changes under another name: by LuaJIT its length would be a matter of chance.
  it('a list that others change is never taken for one that they do not', function()
    local function change(t) return ('%s.open = true %s[4] = 1 %s.open = nil %s[1] = 1 '):format(t, t, t, t) end
    for _, body in ipairs { 'local t = {} local function f() ' .. change 't' .. 'end f() return #t',
      'local t = {} local u = arg or t ' .. change 'u' .. 'return #t', 'local t = {} local u = t ' .. change 'u' .. 'return #t',
      'local t = {} local o = { t } local u = o[1] ' .. change 'u' .. 'return #t',
      'local t = {} local function f(u) ' .. change 'u' .. 'end f(t) return #t',
      'local t = {} for i = 1, 2 do if i == 2 then ' .. change 't' .. 'end end return #t',
      'local t, u = {} for i = 1, 2 do if u then ' .. change 'u' .. 'end u = t end return #t',
      'local o = setmetatable({}, { __concat = function(a) ' .. change 'a' .. 'return "" end }) local t = {} local s = t .. o return #t',
      'local o = setmetatable({}, { __index = function(_, a) ' .. change 'a' .. 'end }) local t = {} local s = o[t] return #t',
      'local o = setmetatable({}, { __newindex = function(_, a) ' .. change 'a' .. 'end }) local t = {} o[t] = 1 return #t',
      'local o = setmetatable({}, { __add = function(a) ' .. change 'a' .. 'end }) local t = {} local s = t + o return #t' } do
      assert.equal(1, everywhere(body, 24), body)
    end
  end)

  -- The table of 0.1.0 until the cluster goes on; then all modules are loaded anew, with what goes on in them.
  it('holds from the entry that says so', function()
    local m = machine.new { runtime = 1, t = [[
      local made = #{ nil, 2 }
      return { name = 'm', version = 1, state = { rows = 'map' }, timers = { tick = function(ctx) ctx.db.rows:add('ticks', 1) end },
        commands = { arm = function(ctx) ctx.after(1000, 'tick') end, len = function() return #{ nil, 2 } end,
          made = function() return made end } } ]] }
    m:call 't.arm'
    assert.same({ 2, 2 }, { m:call 't.len', m:call 't.made' })
    local before = m:digest()
    assert.is_true(m:entry(14, machine.pack(1)))
    assert.equal(before, m:digest())
    assert.is_true(m:entry(14, machine.pack(2)))
    assert.same({ 0, 0 }, { m:call 't.len', m:call 't.made' })
    m.now = m.now + 2000
    m:due()
    assert.equal(0, tonumber(m:status().timers_failed))
    assert.equal(2, tonumber(m:status().runtime))
    assert.is_true(m:entry(14, machine.pack(1))) -- it only grows
    assert.equal(2, tonumber(m:status().runtime))
  end)
end)

describe('a module that raises when newer rules load it', function()
  it('is loaded, and goes on, by the first ones', function()
    local m = machine.new { runtime = 1 }
    local text = "local names = { 's1', nil, 's3', 's4' }\nif #names ~= 4 then error 'names are missing' end\n"
      .. "return { name = 'p', version = 1, state = {}, commands = { count = function() return #names end } }"
    assert(m:entry(3, machine.pack { 1, 'machine', 'p', 'module', { { 'module', text } } }))
    assert.equal(4, (m:call 'p.count'))
    m:entry(14, machine.pack(2))
    assert.equal(0, tonumber(m:status().parked_at))
    assert.equal(4, (m:call 'p.count'))
  end)

  -- `#` depends on how the table lies, and its search looks at other slots on other nodes: so nobody may put a table in order.
  it('is told the same lengths on every node', function()
    local text = [[if #{ 's1', nil, 's3', 's4' } ~= 4 then error 'names are missing' end
      return { name = 'p', version = 1, state = {}, queries = { look = function()
        local t = {} for i = 1, 1000 do t[i] = i end for _ in pairs(t) do break end end },
        commands = { count = function()
          local t = {} for i = 1, 300 do t[i] = i end
          for i = 4, 300 do if i ~= 256 then t[i] = nil end end
          for _ in pairs(t) do break end
          return #t end } }]]
    local nodes = { machine.new { runtime = 1 }, machine.new { runtime = 1 } }
    for _, m in ipairs(nodes) do
      assert(m:entry(3, machine.pack { 1, 'machine', 'p', 'module', { { 'module', text } } }))
      m:entry(14, machine.pack(2))
    end
    for _ = 1, 50 do
      nodes[2]:query 'p.look'
      assert.equal(nodes[1]:call 'p.count', nodes[2]:call 'p.count')
    end
  end)
end)
