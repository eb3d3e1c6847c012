-- The table of admin requests (src/wire/admin.h): what a release offered stays. spec/live/tokens_spec.lua tries the roles on real nodes.
local RELEASED = {
  ['NONE ANY_MOUNT'] = 'auth ready unwatch', ['READ ANY_MOUNT'] = 'commands members members_history metrics openapi status',
  ['READ NAMED_MOUNT'] = 'code live watch', ['READ ALL_MOUNTS'] = 'notable', ['READ NO_ARGUMENTS'] = 'limits', ['READ EACH_CALL'] = 'batch',
  ['WRITE ANY_MOUNT'] = 'session_end session_keep session_open', ['DEPLOY DEPLOYED_MOUNT'] = 'deploy undeploy', ['DEPLOY ANY_MOUNT'] = 'reach',
  ['ADMIN ALL_MOUNTS'] = 'join members_change past past_digest past_log past_snapshot rebuild recorded skip snapshot snapshot_read '
    .. 'sync_time tokens transfer',
  ['BROWSE NAMED_MOUNT'] = 'rows',
}
local ROUTES = { batch = 'POST("/v1/batch", JSON)', metrics = 'GET("/metrics", TEXT)', ready = 'GET("/readyz", TEXT)',
  status = 'GET("/v1/status", JSON)', watch = 'GET("/v1/watch", EVENTS)', openapi = 'GET("/v1/openapi.json", DOCUMENT)' }

describe('the table of admin requests', function()
  it('keeps each released name, role and route', function()
    local roles, routes = {}, {}
    for line in io.lines 'src/wire/admin.h' do
      local name, role, scope = line:match '^    %u+%(([%l_]+), (%u+), ([%u_]+), '
      if name then roles[name], routes[name] = role .. ' ' .. scope, line:match ', (%u+%b()), ' end
    end
    for role, names in pairs(RELEASED) do
      for name in names:gmatch '%S+' do assert.equal(role, roles[name], name) end
    end
    for name, route in pairs(ROUTES) do assert.equal(route, routes[name], name) end
  end)
end)
