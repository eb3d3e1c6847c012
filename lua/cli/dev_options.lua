-- cli/dev_options.lua: the options that `tidelock dev` passes on: those of `tidelock start` to its nodes, and those of `import` to --seed.
local node, start = require 'tidelock.node', require 'cli.start'

local dev_options = { kinds = {} }

-- dev sets these itself, or depends on their defaults: it reads the nodes' logs, connects without encryption, and runs the newest runtime.
local RESERVED = ' id data listen advertise cluster machine format policy join token-file config zone record http-files log-level log-format '
  .. 'key tls-cert tls-key tls-ca allow-plain trust-local insecure dev-logins no-link-deadlines cluster-id runtime '

---@type cli.Option[]
local rows = {}

-- Adds an option of another command, which that command's help explains.
local function pass_on(option)
  local row = { unlisted = true }
  for key, value in pairs(option) do row[key] = value end
  rows[#rows + 1] = row
end

for i, row in ipairs(start.rows) do
  if not RESERVED:find(' ' .. row.name .. ' ', 1, true) then
    dev_options.kinds[row.name] = start.kinds[row.name]
    pass_on(start.options[i])
  end
end
for _, row in ipairs(require 'internal.import_options'.ROWS) do
  pass_on(row[1] == '--key COLUMN' and { row[1], row[2], many = true } or row)
end
dev_options.rows = rows

--- Adds the given options and the local origins to the flags of the nodes. Ends the command if a value is invalid.
---@param flags string[]
---@param options table
---@param cli table
function dev_options.add_flags(flags, options, cli)
  local given = {}
  for name, kind in pairs(dev_options.kinds) do
    given[name] = options[name]
    for _, value in ipairs(kind == 'many' and options[name] or { options[name] }) do
      flags[#flags + 1] = '--' .. name .. (kind == 'flag' and '' or '=' .. value)
    end
  end
  local valid, code, why = node.check(given)
  if not valid then cli.stop(code, why) end
  if given['http-host'] then
    cli.say('warning: --http-host lets a tunnel or proxy reach the nodes, and its visitors have all rights unless it sets X-Forwarded-For')
  end
  for _, host in ipairs { 'localhost', '127.0.0.1', '[::1]' } do
    for _, scheme in ipairs { 'http', 'https' } do flags[#flags + 1] = ('--http-origin=%s://%s:*'):format(scheme, host) end
  end
end

return dev_options
