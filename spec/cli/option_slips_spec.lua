-- A mistyped option of `tidelock call` must not silently go to a command that declares no arguments.
local P = require 'spec.support.processes'
local declaration, words = require 'cli.declaration', require 'cli.words'

local APP = [[
local app = { name = 'app', version = 1, state = { runs = 'map' }, commands = {}, queries = {} }
local function run(ctx) ctx.db.runs:put(ctx.id(), true) end
app.commands.reset = run
app.commands.purge = { help = 'has a table', run = run }
function app.commands.echo(ctx, value) return value end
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

  it('is refused, and nothing runs', function()
    local batch = 'call %s --batch ' .. p:write('batch.json', '[["app.reset", []]]')
    for _, option in ipairs { '--dry_run', '--dryrun' } do
      for _, form in ipairs { 'call %s app.reset', 'call app.purge %s', 'call app.echo %s', batch, 'repl -e "app.reset %s"' } do
        p:says(form:format(option), 2, 'does not declare ' .. option, '--dry-run')
      end
    end
    assert.equal('0\n', p:says('query app.runs', 0))
  end)

  it('is refused before --, where it would become an argument, but not after it', function()
    p:says('call --dry_run -- app.echo 1', 2, '--dry_run is not an option')
    assert.equal('--dry_run\n', p:says('call -- app.echo --dry_run', 0))
  end)

  it('is refused if it is --dry-run with another dash, unless it follows --', function()
    for _, word in ipairs { '-dry-run', '–dry-run', '—dry-run' } do
      p:says('call app.echo ' .. word, 2, 'with two hyphens')
      for _, form in ipairs { 'call app.echo -- ', 'call -- app.echo ' } do assert.equal(word .. '\n', p:says(form .. word, 0)) end
    end
  end)

  it('is recognized for each option', function()
    for name in pairs((declaration.index(words.OPTIONS))) do
      p:says('call --timeout 60s app.echo --' .. name .. name:sub(-1), 2, ("tidelock's --%s?"):format(name))
    end
  end)

  it('is not suspected in a declared option, another word, or a map', function()
    for _, line in ipairs { 'declared --dry_run', 'echo --title a --size 1 --at 2 --as ann', [[echo '{"dry_run":true}']],
      'echo --top --set --next --test --head --match --ask' } do
      p:says('call app.' .. line, 0)
    end
  end)
end)
