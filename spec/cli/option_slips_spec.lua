-- A mistyped option of `tidelock call` must not silently go to a command that declares no arguments.
local P = require 'spec.support.processes'
local declaration, words = require 'cli.declaration', require 'cli.words'

local APP = [[
local app = { name = 'app', version = 1, state = { runs = 'map' }, commands = {}, queries = {} }
local function run(ctx) ctx.db.runs:put(ctx.id(), true) end
app.commands.reset = run
app.commands.purge = { help = 'has a table', run = run }
function app.commands.echo(ctx, value) return value end
function app.commands.rest(ctx, ...) return ... end
app.commands.declared = { args = '[dry_run:flag]', run = function(ctx, dry_run) return dry_run end }
function app.queries.runs(ctx) return ctx.db.runs:len() end
return app
]]

describe('a mistyped option of call', function()
  local p
  lazy_setup(function()
    p = P.new(1)
    p:start(1, 'node', ('--cluster %s --machine %s'):format(p.line, p:write('app.lua', APP)))
    p:ready()
  end)
  lazy_teardown(function() p:close() end)

  it('is refused if it means --dry-run, and the function cannot receive it', function()
    local before = p:says('query app.runs', 0)
    local batch = 'call %s --batch ' .. p:write('batch.json', '[["app.reset", []]]')
    for _, option in ipairs { '--dry_run', '--dryrun' } do
      for _, form in ipairs { 'call %s app.reset', 'call app.purge %s', 'call app.echo 1 %s', batch, 'repl -e "app.reset %s"' } do
        p:says(form:format(option), 2, 'cannot receive ' .. option, '--dry-run')
      end
    end
    assert.equal(before, p:says('query app.runs', 0))
  end)

  it('only warns if the function may receive it, or no dry run is lost', function()
    p:says('call app.echo --dry_run', 0, 'warning: ', '{"dry_run":true}')
    for _, line in ipairs { 'call app.rest 1 --dryrun', 'call app.reset --dry_run=false', 'call app.reset --dry-run --dryrun',
      'call app.reset --DRY_RUN', 'call app.runs --dry_run', 'query app.runs --dry_run', 'repl -e "app.echo --dryrun"' } do
      p:says(line, 0, 'warning: ', '--dry-run')
    end
  end)

  it('is refused with a value only if that means yes', function()
    for _, value in ipairs { 'true', 'True', '1', 'yes', 'on' } do p:says('call app.reset --dry_run=' .. value, 2, 'cannot receive') end
    for _, value in ipairs { '0', 'no', '' } do p:says('call app.reset --dry_run=' .. value, 0, 'warning: ') end
  end)

  it('is noticed before --, where it becomes an argument, but not after it', function()
    p:says('call --dry_run -- app.reset', 0, 'warning: --dry_run ')
    p:says('call --dry_run -- app.echo 1', 0, 'warning: ', '--dry_run=true')
    assert.not_matches('warning', p:says('call -- app.reset --dry_run', 0))
  end)

  it('warns of --dry-run with another dash, and passes it on as text', function()
    for _, word in ipairs { '-dry-run', '–dry-run', '—dry-run' } do
      p:says('call app.echo ' .. word, 0, 'with two hyphens\n' .. word)
      for _, form in ipairs { 'call app.echo -- ', 'call -- app.echo ' } do assert.equal(word .. '\n', p:says(form .. word, 0)) end
    end
  end)

  it('warns of a near miss of each option, on standard error', function()
    for name in pairs((declaration.index(words.OPTIONS))) do
      local slip = name .. name:sub(-1)
      local status, answer = p:run(('call --timeout 60s app.echo --%s 2> %s)'):format(slip, p:path 'errors'), '(')
      assert.same({ 0, ('{"%s":true}\n'):format(slip) }, { status, answer })
      assert.matches(("tidelock's --%s?"):format(name), p:read 'errors', 1, true)
    end
  end)

  it('needs no new field in the JSON of a service', function()
    assert.not_matches('parameters', p:says('code app --json', 0, 'reset'))
  end)

  it('is not suspected in a declared option, another word, or a map', function()
    for _, line in ipairs { 'declared --dry_run', 'echo --title a --size 1 --at 2 --as ann', [[echo '{"dry_run":true}']],
      'echo --top --set --next --test --head --match --ask' } do
      assert.not_matches('warning', p:says('call app.' .. line, 0))
    end
  end)
end)
