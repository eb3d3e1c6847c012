-- spec/support/releases.lua: the releases that spec/fixtures has recorded, and their runtimes.
local needs = require 'spec.support.needs'
local sh = require 'spec.support.sh'

local releases = {}

-- A release that needs no new rule has the runtime of the one before it.
---@type string[] by runtime, the release that added it
releases.BY_RUNTIME = { '0.1.0', '0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.10.0' }

---@type string[] in order
releases.VERSIONS = {}

---@type table<string, integer> by version, its newest runtime
releases.RUNTIMES = {}

local runtime = 0
for name in select(2, sh 'ls -v spec/fixtures'):gmatch '%S+' do
  if name:find '^%d+%.%d+%.%d+$' then
    if name == releases.BY_RUNTIME[runtime + 1] then runtime = runtime + 1 end
    table.insert(releases.VERSIONS, name)
    releases.RUNTIMES[name] = runtime
  end
end

-- Without its folder, a release would lose its cases silently.
local function expect_folder(version) assert(releases.RUNTIMES[version], 'spec/fixtures has no folder for ' .. version) end
for minor = 1, 11 do expect_folder(('0.%d.0'):format(minor)) end
expect_folder(needs.LATEST)

---@class Recording
---@field version string
---@field folder string its path in spec/fixtures
---@field debian string? the system that wrote it, for the releases whose results depended on that

---@type Recording[]
releases.RECORDINGS = {
  { version = '0.1.0', folder = '0.1.0', debian = 'debian12' },
  { version = '0.2.0', folder = '0.2.0', debian = 'debian12' },
  { version = '0.3.0', folder = '0.3.0/debian12', debian = 'debian12' },
  { version = '0.3.0', folder = '0.3.0/debian13', debian = 'debian13' },
}
for _, version in ipairs(releases.VERSIONS) do
  if releases.RUNTIMES[version] >= 4 then table.insert(releases.RECORDINGS, { version = version, folder = version }) end
end

return releases
