-- luacheck: std none, globals rockspec_format package version source description dependencies build
-- package/rockspec.lua: what LuaRocks is told of both rocks. package/rock.sh fills in @NAME@ and @VERSION@.
local name = '@NAME@'

-- The client for plain Lua. tidelock.node and tidelock.test also need LuaJIT and a library; the source rock has the first's.
local modules = {
  ['tidelock.address'] = 'lua/tidelock/address.lua',
  ['tidelock.client'] = 'lua/tidelock/client.lua',
  ['tidelock.identity'] = 'lua/tidelock/identity.lua',
  ['tidelock.libraries'] = 'src/package/client/tidelock/libraries.lua',
  ['tidelock.live'] = 'lua/tidelock/live.lua',
  ['tidelock.login'] = 'lua/tidelock/login.lua',
  ['tidelock.node'] = 'src/package/client/tidelock/node.lua',
  ['tidelock.node_native'] = 'src/package/client/tidelock/node_native.lua',
  ['tidelock.node_stream'] = 'src/package/client/tidelock/node_stream.lua',
  ['tidelock.options'] = 'lua/tidelock/options.lua',
  ['tidelock.session'] = 'lua/tidelock/session.lua',
  ['tidelock.silence'] = 'lua/tidelock/silence.lua',
  ['tidelock.subscription'] = 'lua/tidelock/subscription.lua',
  ['tidelock.test'] = 'src/package/client/tidelock/test.lua',
  ['tidelock.transport'] = 'src/package/client/tidelock/transport.lua',
  ['tidelock.types'] = 'lua/tidelock/types.lua', -- for editors
  ['tidelock.watch'] = 'lua/tidelock/watch.lua',
  ['tidelock.wire'] = 'src/package/client/tidelock/wire.lua',
  ['tidelock.worker'] = 'lua/tidelock/worker.lua',
}

rockspec_format = '3.0'
package = name
version = '@VERSION@-1'
source = { url = 'file://' .. name .. '-@VERSION@.tar.gz' }
description = {
  summary = name == 'tidelock' and 'Raft node whose replicated service is a Lua module' or 'Client of tidelock, a Raft node, in plain Lua',
  license = 'MIT',
}
dependencies = { 'lua >= 5.1, < 5.5' }
build = name == 'tidelock'
  and { type = 'make', build_target = 'system-libraries build/release/.luajit-accepted build/release/libtidelock.so', install_pass = false,
    install = { bin = { 'build/release/tidelock' }, lib = { libtidelock = 'build/release/libtidelock.so' }, lua = modules } }
  or { type = 'none', install = { lua = modules } }
