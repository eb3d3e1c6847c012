-- spec/support/releases.lua: relates releases to runtimes. A release that needs no new rule has the runtime of the one before it.
local needs = require 'spec.support.needs'

local releases = {}

---@type string[] by runtime, the release that added it
releases.BY_RUNTIME = { '0.1.0', '0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.10.0' }

---@type table<string, integer> by version, its newest runtime
releases.RUNTIMES = {}

local runtime = 0
for _, version in ipairs(needs.VERSIONS) do
  if version == releases.BY_RUNTIME[runtime + 1] then runtime = runtime + 1 end
  releases.RUNTIMES[version] = runtime
end

return releases
