-- `make test` and `make test-more` share the specs between them, and .ci/run adds their results.
local P = require 'spec.support.processes'

local function words_of(command)
  local status, said = P.sh(command)
  assert.equal(0, status, said)
  local words = {}
  for word in said:gmatch '%S+' do table.insert(words, word) end
  return words
end

describe('the jobs of the release build', function()
  local more_needs

  -- Returns how often a command of release_jobs.sh prints each file.
  local function count(command, environment)
    local counts = {}
    local line = "FULL= %s MORE_NEEDS='%s' bash -uc '. spec/support/release_jobs.sh; %s'"
    for _, job in ipairs(words_of(line:format(environment or '', more_needs, command))) do
      local file = job:match '[^:]*$'
      counts[file] = (counts[file] or 0) + 1
    end
    return counts
  end

  setup(function()
    more_needs = table.concat(words_of [[env -i PATH="$PATH" make -s --eval='show: ; @echo $(MORE_NEEDS)' show]], ' ')
  end)

  it('have each file of cli/ and live/ once, unless it runs with sanitized nodes', function()
    local both = count 'jobs_of_test; jobs_of_more'
    local full = count('jobs_of_whole', 'FULL=1')
    local sanitized = count 'lines "${NODE_SPECS[@]}"'
    for _, file in ipairs(words_of 'ls spec/cli/*_spec.lua spec/live/*_spec.lua') do
      assert.truthy(both[file] or sanitized[file], file)
      assert.truthy(full[file], file)
    end
    for _, counts in ipairs { both, full } do
      for file, times in pairs(counts) do assert.equal(1, times, file) end
    end
    assert.same(both, count 'jobs_of_whole')
  end)

  it('leave out only slow files that exist', function()
    for file in pairs(count 'slow_files') do assert(io.open(file)):close() end
  end)

  it('keep the files that catch a mutant in `make test`', function()
    local files = count 'jobs_of_test'
    for _, mutant in ipairs(require 'spec.mutants.init'.all()) do
      if mutant.spec then assert.truthy(files['spec/' .. mutant.spec .. '_spec.lua'], mutant.spec) end
    end
  end)

  it('keep failover, membership, snapshots, deploys, the Lua modules, the protocols and the tutorial in `make test`', function()
    local files = count 'jobs_of_test'
    local essential = [[live/failover live/restore live/rolling_restart live/members live/policies cli/snapshot cli/deploy cli/formats
      cli/deploy_format cli/command_line live/rpc live/http live/websocket live/redis live/tls live/tutorial]]
    for name in essential:gmatch '%S+' do assert.truthy(files['spec/' .. name .. '_spec.lua'], name) end
  end)
end)

describe('a copy of the makefiles without the history', function()
  local p

  local function inside(command) return P.sh(('cd %s && env -i PATH="$PWD:$PATH" CC="$CC" %s 2>&1'):format(p.dir, command)) end

  before_each(function()
    p = P.new(0)
    assert.equal(0, (P.sh('cp --parents Makefile .ci/run src/package/compiler.sh $(find src spec -name "*.mk") ' .. p.dir)))
  end)
  after_each(function() p:close() end)

  it('refuses only the targets that need it, before any recipe', function()
    p:write('stop.mk', '$(error accepted)\n')
    local function answer(arguments) return (select(2, inside('make -f Makefile -f stop.mk ' .. arguments))) end
    for _, arguments in ipairs { 'test-more', 'test FULL=1', 'test CHECKERS=required', 'tidy CHECKERS=required', 'lint', 'fmt' } do
      assert.matches('needs git and the history.*git fetch %-%-unshallow', answer(arguments))
    end
    for _, arguments in ipairs { 'test', 'quick', 'demo', 'test SPEC=spec/unit FULL=1' } do assert.matches('accepted', answer(arguments)) end
  end)

  it('refuses a value of FULL that seems to turn it off', function()
    assert.matches('write FULL=1, or leave it out', (select(2, inside 'make -n test FULL=0')))
  end)

  it("keeps a compiler's warning without failing, and fails for it with -Werror", function()
    p:write('src/warns.c', 'static int unused;\n')
    assert.equal(0, (inside 'make -o build/.luajit build/release/warns.o'))
    assert.equal(0, (inside 'make remove-warned'))
    local status, said = inside 'make -o build/.luajit WERROR=-Werror build/release/warns.o'
    assert.equal(2, status)
    assert.matches('error: .*unused', said)
  end)

  it('prints one sum for both targets in .ci/run, and fails if either does', function()
    local function run(test, more)
      p:write('make', ('#!/bin/sh\nif [ $1 = test ]; then %s; else %s; fi\n'):format(test, more))
      inside 'chmod +x make'
      return { inside 'bash .ci/run' }
    end
    local PASSES = 'echo 5 passed, 0 failed, 1 skipped'
    assert.same({ 0, '10 passed, 0 failed, 2 skipped\n' }, run(PASSES, PASSES))
    assert.same({ 1, '8 passed, 2 failed, 1 skipped\n' }, run('echo 3 passed, 2 failed, 0 skipped; exit 2', PASSES))
    assert.same({ 1, 'no compiler\n5 passed, 1 failed, 1 skipped\n' }, run(PASSES, 'echo no compiler; exit 2'))
  end)
end)
