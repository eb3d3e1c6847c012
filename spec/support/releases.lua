-- spec/support/releases.lua: relates releases to runtimes. A release that needs no new rule has the runtime of the one before it.
local needs = require 'spec.support.needs'

local NEWEST = require 'spec.support.machine'.C.RUNTIME_NEWEST

local releases = {}

---@type string[] by runtime, the release that added it
releases.BY_RUNTIME = { '0.1.0', '0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0' }

---@type table<string, integer> by version, its newest runtime
releases.RUNTIMES = {}

local runtime = 0
local last_with_older_runtime
for _, version in ipairs(needs.VERSIONS) do
  if version == releases.BY_RUNTIME[runtime + 1] then runtime = runtime + 1 end
  releases.RUNTIMES[version] = runtime
  if runtime < NEWEST then last_with_older_runtime = version end
end

--- Whether every change is tested against this release: the latest, or the last from which an upgrade switches the runtime.
---@param version string
---@return boolean
function releases.is_recent(version)
  return version == needs.LATEST or version == last_with_older_runtime
end

return releases
