-- spec/support/npm.lua: installs programs from npm into build/, for specs that may run at the same time. All run on Node 18 and 20.
local SETS = {
  npm = 'redis@6 ioredis@6 @seriousme/openapi-schema-validator@2',
  typescript = 'openapi-typescript@7 openapi-fetch@0.14 typescript@5',
  ws = 'ws@8',
  lint = 'typescript@5 @types/node@18 eslint@9 @eslint/js@9 globals@15',
}

---@param sh fun(command: string): integer, string
---@param set? 'typescript'|'ws'|'lint' by default, Redis clients and a validator of OpenAPI documents
---@return string? folder it contains node_modules; nil if there is no npm
return function(sh, set)
  if sh('command -v npm > /dev/null') ~= 0 then return nil end
  local folder = set and 'build/npm-' .. set or 'build/npm'
  local status, said = sh(('mkdir -p %s && flock %s sh -c "test -e %s/package-lock.json || npm install --no-audit --no-fund '
    .. '--prefer-offline --prefix %s %s" 2>&1'):format(folder, folder, folder, folder, SETS[set or 'npm']))
  assert(status == 0, said)
  return select(2, sh('pwd')):gsub('\n', '/') .. folder
end
