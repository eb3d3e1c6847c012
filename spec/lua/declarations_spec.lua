-- White space in declarations, and what edition 2 refuses in them (script/module/slips.h).
local machine = require 'spec.support.machine'
local membership = require 'spec.support.membership'
local snapshot = require 'spec.support.snapshot'

local function service(fields) return ("return { name = 'm', version = 1, queries = {}, %s }"):format(fields) end
local function row(text) return ('state = { t = { row = %q } }'):format(text) end
local function args(text) return ('commands = { c = { args = %q, run = function() end } }'):format(text) end

describe('white space in row and args', function()
  local function module(text)
    return service(row(text) .. ([[, commands = { put = function(ctx) ctx.db.t:put(1, { a = 'x' }) return ctx.db.t:get(1) end,
      echo = { args = %q, run = function(_, ...) return { ... } end } }]]):format(text))
  end

  it('separates fields from runtime 5 on', function()
    local text = module '\ta\n  size:text=small\r\n  done:bool=false\n'
    local m = machine.new { m = text }
    assert.same({ a = 'x', size = 'small', done = false }, (m:call 'm.put'))
    assert.same({ 'x', 'small', false }, (m:call('m.echo', 'x')))
    assert.matches('a name is made of', machine.refusal(text, 4))
  end)

  it('stays in a default that runtime 4 has accepted, when the module is loaded again', function()
    snapshot.with_disk(function(disk)
      local m = machine.new { runtime = 4, m = module 'a size=small\n [colour]' }
      assert.equal('OK', (snapshot.take(m, disk, 'a')))
      for _, one in ipairs { m, assert(snapshot.build(disk, 'a')), machine.new { runtime = 9, m = module 'a size=small\n [colour]' } } do
        assert.same({ a = 'x', size = 'small\n' }, (one:call 'm.put'))
        assert.same({ 'x', 'small\n' }, (one:call('m.echo', 'x')))
      end
    end)
  end)
end)

describe('edition 2', function()
  local function refuses(fields, ...)
    assert.is_nil(machine.refusal(service(fields), 9))
    local why = machine.refusal(service(fields))
    local frozen = why:gsub(', or make the index a function', '') -- runtime 9 lacks this remedy
    assert.equal(frozen, machine.refusal(service('edition = 2, ' .. fields), 9))
    for _, part in ipairs { ... } do assert.matches(part, why, 1, true) end
  end

  local function accepts(fields) assert.is_nil(machine.refusal(service(fields))) end

  it('refuses a default without a type or in quotes, and shows a form that it accepts', function()
    for slip, form in pairs { ['done=false'] = 'done:bool=false', ['n=0'] = 'n:int=0', ['[n=0.5]'] = 'n:number=0.5', ['s=open'] = 's:text=open',
      ["s='open'"] = 's:text=open', ['s:text=""'] = 's:text=', ['s(1..9)=a'] = 's:text(1..9)=a', ['x:any=true'] = 'x:bool=true' } do
      for _, declare in ipairs { row, args } do
        refuses(declare(slip), '; write ' .. form)
        accepts(declare(form))
      end
    end
    accepts(args 'a:text=5 b:any=word c:json="x"')
  end)

  it('refuses a default that holds a line break', function()
    for _, declare in ipairs { row, args } do
      refuses(declare 'a s:text=small\n [b]', 'the default of s:text=small includes the line break')
      accepts(declare 'a s:text=small \n [b]')
    end
  end)

  it('refuses all durations without a unit at once', function()
    local fields = [[timers = { a = { every = %s, run = function() end }, b = function() end }, schedule = { b = { every = %s } },
      tasks = { t = { timeout = %s, lease = %s, backoff = %s, keep = %s, tries = 3 }, u = { backoff = 0 } },
      flows = { f = { keep = %s, run = function() end }, g = function() end }]]
    refuses(fields:format(300, "'5000'", 30, 100, 60, 7, 2000), "timers.a: every = 300 needs a unit; write '300ms'",
      "schedule.b: every = 5000 needs a unit; write '5s'", 'tasks.t: timeout = 30', 'tasks.t: lease = 100', 'tasks.t: backoff = 60',
      'tasks.t: keep = 7', 'flows.f: keep = 2000')
    accepts(fields:format("'300ms'", "'0 9 * * *'", "'30s'", "'1s'", "'1m'", "'7d'", "'2s'"))
  end)

  it('refuses an index on a field that no schema declares', function()
    refuses("state = { t = { unique = { 'code' } } }", "does not declare the field 'code'", "row = '[code:any] ...'")
    refuses("state = { t = { index = { name = 'first-name' } } }", 'or make the index a function') -- no schema can declare it
    refuses("state = { t = { row = 'a:map ...', index = { b = 'b[]', c = 'a.c' } } }", "'[b:any[]] ...'", "the field 'a.c'")
    accepts "state = { t = { row = '[code:any] [b:any[]] a.c ...', unique = { 'code' }, index = { b = 'b[]', c = 'a.c' } } }"
    accepts "state = { t = { index = { k = 'key[2]', f = function(_, r) return r.x end }, unique = { 'f' } } }"
  end)

  it("needs a unit in a policy's every", function()
    local text = "return { name = 'p', every = %s, review = function() end }"
    assert.matches("every = 1000 needs a unit; write '1s'", select(2, membership.bundle(text:format(1000))), 1, true)
    assert(membership.bundle(text:format "'1s'"))
  end)
end)
