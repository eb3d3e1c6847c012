-- Static checks of the files that were created after version 0.2.0. Older files have no complete type annotations.
local P = require 'spec.support.processes'

local BASE = '21ac385f'

-- Returns the new files that match git's path patterns, between spaces. A moved file is not new.
local function new_files(patterns)
  local status, list = P.sh(('git diff --name-only --find-renames --diff-filter=A %s -- %s && git ls-files --others --exclude-standard -- %s')
    :format(BASE, patterns, patterns))
  assert.equal(0, status)
  return (list:gsub('\n', ' '))
end

describe('new code', function()
  local p
  before_each(function() p = P.new(0) end)
  after_each(function() p:close() end)

  it('in Lua passes the type check', function()
    if P.sh 'command -v lua-language-server' ~= 0 then return pending 'lua-language-server is not installed (.ci/run installs it)' end
    -- The server checks a whole folder, so the new files get one of their own. The other modules are its library.
    p:write('.luarc.json', ('{"runtime.version": "LuaJIT", "workspace.library": ["%s"]}'):format(p:path 'library'))
    local files = new_files "'lua/*.lua' 'src/*.lua' 'examples/*.lua' ':!examples/spec'"
    local status, said = P.sh(([[exec 2>&1; set -e; cp -r lua @/library; mkdir @/new; cp --parents %s @/new
      for file in %s; do rm -f "@/library/${file#lua/}"; done; set +e
      lua-language-server --check @/new --configpath @/.luarc.json --checklevel Warning --logpath @/log --metapath @/meta]])
      :format(files, files):gsub('@', p.dir))
    assert(status == 0 and said:find('no problems found', 1, true), said)
  end)

  it('in Python passes pyflakes', function()
    assert.same({ 0, '' }, { P.sh('pyflakes3 ' .. new_files "'*.py'" .. '2>&1 < /dev/null') })
  end)
end)
