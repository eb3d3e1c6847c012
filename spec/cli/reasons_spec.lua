-- Code tells errors apart by their reasons. Where only a frozen message exists, lua/internal/reasons.lua matches it.
local P = require 'spec.support.processes'
local reasons = dofile 'lua/internal/reasons.lua'

-- For each pattern: the source file, the string literal in it, and what is formatted into that; or a function in which LuaJIT raises it.
local SOURCES = {
  not_member = { { 'machine/membership/change.c', 'node %llu is no member (tidelock members lists them)', 4 } },
  not_caught_up = { { 'machine/membership/change.c', 'node %llu has not caught up, and would be missed as a voter: wait until it has', 4 } },
  not_learner = { { 'machine/membership/change.c', 'replace %llu: node %llu is to take its place, and is no learner', 1, 2 } },
  removed = { { 'replica/members/members.c', 'this node was removed from the cluster by the configuration' } },
  transfer_unreachable = { { 'raft/transfer.c', 'does not answer', before = 'node 2 ' } },
  transfer_timed_out = { { 'replica/members/leadership_transfer.c', 'node %llu did not take over within', 2 } },
  rebuild_lacks_majority = { { 'replica/state/rebuild.c', 'without this node no majority can agree on a snapshot' } },
  archived_elsewhere = { { 'storage/archive/past_read.c', 'file %s: entry %llu is damaged; another node may have it"', 'log-1', 7 } },
  not_query = { { 'machine/query.c', '%.*s is a command: call it"', 'kv.set' } },
  needs_token = { { 'replica/requests/access.c', 'this needs a token with the role %s%s', 'write', ' for kv' } },
  undeclared_arguments = {
    { 'script/module/args_push.c', "argument '%s': %s", 'key', 'is missing' },
    { 'script/module/args_push.c', 'argument %u: %s', 1, 'is no value' },
    { 'script/module/args_push.c', "there is no argument '%.*s'", 'x' }, { 'script/module/args_push.c', 'too many arguments: at most %zu"', 2 },
  },
  returns_nothing = { { 'script/module/validate.c', 'a module returns a table, not %s"', 'nothing' } },
  slow_load = { { 'script/module/bundle.c', ' while the module is loaded', before = 'the budget of instructions is spent' } },
  row_not_indexed = { { 'script/host/index_build.c', ' cannot be indexed: ', before = 'the row 1' } },
  row_upgrade = { { 'script/host/row_check.c', 'upgrade_row: %s: %s', 'rows', 'x' } },
  unknown_name = {
    { 'script/host/ctx.c', 'ctx.call: there is no %s', 'a.b' }, { 'script/host/map_page.c', '%s:page: the page token %s', 'rows', 'is odd' },
    { 'machine/apply/refused.c', 'mount %.*s has no code: ', 'kv' },
  },
  table_as_message = { { 'script/language/errors.c', 'the message of an error must be text, got %s"', 'table', before = 'ctx.fail: ' } },
  nil_value = { { raised = function(x) return x.y end } },
  bad_local = { { raised = function(x) return x + 1 end } },
}

local function message_of(one)
  if one.raised then return select(2, pcall(one.raised)) end
  local file = assert(io.open('src/' .. one[1]))
  local source = file:read '*a':gsub('"%s+"', '')
  file:close()
  assert(source:find('"' .. one[2], 1, true), ('src/%s no longer has the message: %s'):format(one[1], one[2]))
  return (one.before or '') .. one[2]:gsub('"$', ''):gsub('%%[.*lz]*[su]', '%%s'):format(unpack(one, 3))
end

describe('the reason of an error', function()
  it('is found in the message that the source writes', function()
    for reason, patterns in pairs(reasons.PATTERNS) do
      for i, pattern in ipairs(patterns) do
        local message = message_of(SOURCES[reason][i])
        assert.matches(pattern, message)
        assert.truthy(reasons.match(message, reason))
      end
    end
  end)

  it('tells a refused connection from a failed TLS handshake', function()
    local p = P.new(2)
    finally(function() p:close() end)
    p:start(1, 'node', ('--cluster 1=127.0.0.1:%d --machine examples/kv.lua'):format(p.ports[1]))
    p:says('status --wait --to 127.0.0.1:' .. p.ports[1], 0)
    local script = p:write('reasons.lua', ([[
      local client = require 'tidelock.client'
      for _, c in ipairs { client.new '127.0.0.1:%d', client.new('127.0.0.1:%d', { ca = 'system' }), client.new '127.0.0.1:%d' } do
        c:connect(10)
        io.write(tostring(c.reason), ' ')
      end]]):format(p.ports[2], p.ports[1], p.ports[1]))
    assert.equal('refused tls nil ', p:says('run ' .. script, 0))
  end)
end)
