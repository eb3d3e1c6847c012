-- `tidelock check` and `sim` name slips that raise no error, or only errors that fail nothing.
local checker = require 'spec.support.checker'

teardown(checker.close)

-- Writes a service with `body` as its third line.
local function service(body)
  return checker.write('m.lua', ("local m = { name = 'm', version = 1, state = { rows = {} }, commands = {}, queries = {} }\n"
    .. "m.commands.put = { args = 'key', run = function(ctx, key) ctx.db.rows:put(key, { hidden = true }) end }\n%s\nreturn m\n")
    :format(body))
end

local function says(path, want, pattern)
  local status, said = checker.check_fully(path)
  assert.equal(want, status, said)
  assert.matches(pattern, said)
  return said
end

describe('a callback', function()
  local function listing(options, before)
    return service(('%s function m.queries.all(ctx) return ctx.db.rows:list { keys = ctx.all, %s } end'):format(before or '', options))
  end

  it('that takes the key for the row is a finding', function()
    local finding = "^m.lua:3: 'hidden' is read from the key of a row[^\n]+function%(key, row%)\n$"
    says(listing 'where = function(row) return not row.hidden end', 1, finding)
    says(listing 'row = function(row) return row.hidden end', 1, finding)
    says(listing('where = shown', 'local function shown(row) return not row.hidden end'), 1, finding)
    says(service 'm.state.rows.index = { h = function(row) return row.hidden end }', 1, finding)
  end)

  it('may use the key as a string or a list', function()
    says(listing "where = function(key, row) return key:find 'a' or key[1] or row.hidden end", 0, '^$')
  end)

  it('gets only a note for a helper, which may take both keys and rows', function()
    says(listing('row = function(key) return (id(key)) end', 'local function id(x) return x.id or x end'), 0, "^note: m.lua:3: 'id' is read")
  end)

  it('of an index must return something', function()
    says(service 'm.state.rows.index = { h = function(_, row) local _ = row.hidden end }', 1, '^m.lua:3: state.rows.index.h returns nothing')
  end)
end)

describe('a script error that fails nothing', function()
  local SOMETIMES = "function m.commands.odd(ctx) if ctx.index % 2 == 0 then error('even ' .. ctx.index) end end"

  it('is one note of check, whatever its values', function()
    says(service(SOMETIMES), 0, '^note: m.lua:3: some calls of m.odd ended with SCRIPT_ERROR: even %d+\n$')
    says(service(SOMETIMES .. ' -- check: as it is'), 0, '^$')
  end)

  it('advises `args`, if the function has parameters and declares none', function()
    says(service 'function m.commands.set(ctx, key) ctx.state.rows[key] = 1 end', 0, '^note: m.lua:3: some calls [^\n]*; declare its `args`')
  end)

  it('is only counted after the tenth', function()
    local said = says(service('function m.commands.odd(ctx) local n = ctx.random(13)\n' .. ("n = n - 1 if n == 0 then error 'no' end\n"):rep(12)
      .. 'end'), 0, '%(2 more script errors are not shown%)')
    assert.equal(10, select(2, said:gsub('\n', '')))
  end)

  it('is one note of sim, even if only a cluster meets it', function()
    for _, condition in ipairs { 'ctx.index % 2 == 0', 'ctx.index > 400' } do
      local path = service(("function m.commands.odd(ctx, _) if %s then error 'late' end end"):format(condition))
      local status, said = checker.sh(('%s sim %s --seed 1 --faults none 2>&1'):format(checker.BIN, path))
      assert.equal(0, status, said)
      assert.equal(1, select(2, said:gsub('note: m.lua:3: some calls of m.odd ended with SCRIPT_ERROR: late;', '')), said)
    end
  end)
end)
