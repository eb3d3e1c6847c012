-- Tokens as rows (machine/apply/tokens.c), and what they allow (machine/apply/access.c).
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local C = core.load('machine/apply/access.h', 'machine/apply/tokens.h', 'machine/machine.h')

local HASH = ('0123456789abcdef'):rep(4)

-- The roles of a token in kv and anywhere, at a time; nil: it is not valid
local function roles(m, name, now)
  local packed = core.buffer()
  C.machine_pack_access(m.m, packed)
  local access = C.access_new(core.slice(core.buffer_text(packed)))
  local user = C.access_by_name(access, core.slice(name), now or 0)
  local by_hash = C.access_by_hash(access, HASH:gsub('%x%x', function(two) return string.char(tonumber(two, 16)) end), now or 0)
  local found = user ~= nil and { tonumber(C.access_role_in(user, core.slice 'kv')), tonumber(C.access_role_in(user, core.slice '')),
    by_hash == user } or nil
  C.access_free(access)
  return found
end

describe('tokens', function()
  local m
  before_each(function() m = machine.new { t = "return { name = 't', version = 1, commands = {} }" } end)

  -- Encodes a request and applies it, as the leader does -> true; nil, why
  local function change(...)
    local payload = core.buffer()
    local why = C.tokens_encode(core.slice(machine.pack { n = select('#', ...), ... }), payload)
    if why ~= nil then return nil, core.ffi.string(why) end
    local ok, value = m:entry(15, core.buffer_text(payload))
    return ok or nil, not ok and value.code or nil
  end

  it('have the role browse only from runtime 10', function()
    assert.is_true(change('a', HASH, { kv = 'browse' }, 0))
    m = machine.new { runtime = 9, t = "return { name = 't', version = 1, commands = {} }" }
    assert.same({ nil, 'BAD_ARGS' }, { change('a', HASH, { kv = 'browse' }, 0) })
  end)

  it('have roles in one service or in all, and an end', function()
    assert.is_true(change('a', HASH, { kv = 'write', other = 'deploy' }, 0))
    assert.same({ C.ACCESS_WRITE, C.ACCESS_DEPLOY, true }, roles(m, 'a'))
    assert.same({ nil, 'EXISTS' }, { change('a', HASH, { kv = 'read' }, 0) })
    assert.is_true(change 'a')
    assert.is_nil(roles(m, 'a'))
    assert.same({ nil, 'NOT_FOUND' }, { change 'a' })
    assert.is_true(change('a', HASH, { ['*'] = 'admin' }, 1000))
    assert.same({ C.ACCESS_ADMIN, C.ACCESS_ADMIN, true }, roles(m, 'a', 999))
    assert.is_nil(roles(m, 'a', 1000))
    assert.is_true(change('anonymous', '', { ['*'] = 'read' }, 0))
    assert.is_true(change('anonymous', '', { kv = 'none' }, 0))
    assert.same({ 0, 0, false }, roles(m, 'anonymous', 1000))
  end)

  it('are refused if the role for one service is below that for all', function()
    assert.matches('would restrict nothing', select(2, change('a', HASH, { ['*'] = 'write', kv = 'read' }, 0)))
    assert.is_true(change('a', HASH, { ['*'] = 'write', kv = 'deploy', mail = 'work' }, 0))
  end)

  it('are at most a thousand, and may be changed then', function()
    assert.is_true(change('anonymous', '', { kv = 'read' }, 0))
    for i = 2, 1000 do assert.is_true(change('t' .. i, HASH, { kv = 'read' }, 0)) end
    assert.same({ nil, 'BUSY' }, { change('more', HASH, { kv = 'read' }, 0) })
    assert.same({ nil, 'EXISTS' }, { change('t2', HASH, { kv = 'read' }, 0) })
    assert.is_true(change('anonymous', '', { kv = 'none' }, 0))
    assert.same({ 0, 0, false }, roles(m, 'anonymous'))
    assert.is_true(change 't2')
    assert.is_true(change('more', HASH, { kv = 'read' }, 0))
  end)

  it('are refused in another form', function()
    for _, one in ipairs { { 'a b', HASH, { kv = 'read' }, 0 }, { 'a', HASH:sub(2), { kv = 'read' }, 0 },
      { 'a', HASH:upper(), { kv = 'read' }, 0 },
      { 'a', HASH, { kv = 'admin' }, 0 }, { 'a', HASH, { kv = 'king' }, 0 }, { 'a', HASH, {}, 0 }, { 'a', HASH, { kv = 'read' } }, { 1 },
      { ('a'):rep(65) }, { 'anonymous', HASH, { kv = 'read' }, 0 } } do
      assert.truthy(select(2, change(unpack(one, 1, 4))):find('tidelock.tokens takes nothing', 1, true))
    end
  end)
end)
