-- The verdict of `make test-last-release`, in a repository of its own whose product is the file `answer`.
-- Needs: tools
local P = require 'spec.support.processes'

local COMMIT = 'git add -A && git -c user.name=spec -c user.email=spec@example.invalid commit -q -m change'
local CHANGED = 'spec/cli/answer_spec.lua: the answer is old'

describe("the last release's specs", function()
  local p
  local function inside(command) return P.sh(('cd %s && (%s) 2>&1'):format(p:path 'tree', command)) end

  local function expect(status, text, list, files)
    p:write('tree/spec/platform/differences.txt', list)
    local got, said = inside('MAKE=true bash ../last_release.sh $(git rev-parse HEAD~) ' .. (files or ''):gsub('%S+', 'spec/%0_spec.lua'))
    assert.same({ status, true }, { got, said:find(text, 1, true) ~= nil }, said)
  end

  lazy_setup(function()
    p = P.new(0)
    assert.equal(0, (P.sh(('cp spec/platform/last_release.sh %s && git init -q %s'):format(p.dir, p:path 'tree'))))
    inside 'mkdir -p lua/help examples spec/cli spec/live spec/support spec/platform'
    assert.equal(0, (P.sh('cp spec/platform/adapter.sh ' .. p:path 'tree/spec/platform')))
    p:write('tree/examples/rows.lua', 'ctx.db.rows:clear()')
    inside 'touch README.md spec/support/helper.lua && echo build > .gitignore'
    local spec = "it('the answer is %s', function() assert.equal('%s', io.open 'answer':read()) end)"
    p:write('tree/spec/live/same_spec.lua', "it('passes', function() assert.equal('old', io.open 'lua/help/page.md':read()) end)")
    p:write('tree/spec/live/waits_spec.lua', "it('waits (a, b-c)', function() end) it('waits (a, b-c) briefly', function() end)")
    p:write('tree/spec/live/internal_spec.lua', "require 'spec.support.core'")
    for _, answer in ipairs { 'old', 'new' } do
      p:write('tree/answer', answer)
      p:write('tree/lua/help/page.md', answer)
      p:write('tree/spec/cli/answer_spec.lua', spec:format(answer, answer))
      assert.same({ 0, '' }, { inside(COMMIT) })
    end
  end)
  lazy_teardown(function() p:close() end)

  it('fail on a difference until it has a reason', function()
    expect(1, 'fails without a reason: ' .. CHANGED, '')
    expect(2, 'gives no reason for ' .. CHANGED, CHANGED .. '\n')
    expect(0, '3 cases passed, 1 failed', CHANGED .. '\n  It was wrong.\n')
  end)

  it('fail on a reason that is not needed, among the files that ran', function()
    local list = CHANGED .. '\n  It was wrong.\nspec/live/same_spec.lua: passes\n  It failed once.\n'
    expect(1, 'no longer fails: spec/live/same_spec.lua: passes', list)
    expect(0, '0 cases passed, 1 failed', list, 'cli/answer')
  end)

  it("read the release's manual, and leave today's to the build", function()
    expect(0, '1 cases passed, 0 failed', '', 'live/same')
    assert.equal('new', p:read 'tree/build/last-release/tree/lua/help/page.md')
  end)

  it("get the changelog's steps in their code and on their command lines", function()
    expect(0, '1 cases passed, 0 failed', '', 'live/same')
    local tree = 'tree/build/last-release/tree/'
    assert.equal('ctx.db.rows:clear(ctx.all)', p:read(tree .. 'examples/rows.lua'))
    local adapted = 'cd build/last-release/tree && mkdir -p build/release && ln -sf /bin/echo build/release/tidelock && '
      .. 'build/adapted/tidelock '
    assert.same({ 0, 'start --id 1 --trust-local\n' }, { inside(adapted .. 'start --id 1') })
    assert.same({ 0, 'start --key=file\n' }, { inside(adapted .. 'start --key=file') })
    assert.same({ 0, 'deploy file\n' }, { inside(adapted .. 'deploy --strict file') })
  end)

  it('share a reason with the lines below, up to an empty line', function()
    local other = 'spec/live/same_spec.lua: passes\n  It was wrong.\n'
    expect(0, '0 cases passed, 1 failed', CHANGED .. '\n' .. other, 'cli/answer')
    expect(2, 'gives no reason for ' .. CHANGED, CHANGED .. '\n\n' .. other)
  end)

  it('leave out exactly the cases that hang', function()
    expect(0, '1 cases passed, 0 failed', 'hangs: spec/live/waits_spec.lua: waits (a, b-c)\n  It waits for a fault.\n', 'live/waits')
  end)

  it('fail on a file that does not run', function() expect(1, 'fails without a reason: spec/cli/absent_spec.lua', '', 'cli/absent') end)
end)
