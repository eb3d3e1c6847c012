-- tools/native/random_calls.lua: chooses calls of a service, like the clients of a simulated cluster (tools/sim/workload/service.h).
local native = require 'tools.native'
local ffi, C = native.ffi, native.C
if jit then jit.off(true, true) end

local LEHMER = 2 ^ 31 - 1

local random_calls, methods = {}, {}
methods.__index = methods

--- Returns a function that draws a whole number from 1 to n, by a seed.
---@param seed integer
---@return fun(n: integer): integer draw, ffi.cdata* prng
function random_calls.chance(seed)
  local prng = ffi.new 'struct prng'
  C.prng_seed(prng, native.whole('seed', seed, 0, 2 ^ 53))
  -- Most numbers are small and drawn in Lua (Lehmer's generator): a call of C costs ten times as much, and a search draws a hundred for a call.
  local state = tonumber(C.prng_below(prng, LEHMER - 1)) + 1
  return function(n)
    if n >= LEHMER then return tonumber(C.prng_below(prng, n)) + 1 end
    state = state * 48271 % LEHMER
    return state % n + 1
  end, prng
end

--- Returns how much a refusal says about a command that never succeeds: 0 to 4, as service_refusal_weight in tools/sim/workload/service.h.
---@param code string
---@param message string
---@return integer
function random_calls.weight(code, message) return C.service_refusal_weight(native.slice(code), native.slice(message)) end

--- Returns what makes calls of a bundle's commands and queries; or nil and why nobody can.
---@param bundle string
---@param prng ffi.cdata* of random_calls.chance
function random_calls.new(bundle, prng)
  local why = native.buffer()
  local service = C.service_new(native.slice(bundle), why)
  if service == nil then return nil, native.text(why) end
  ffi.gc(service, C.service_free)
  return setmetatable({ service = service, bundle = bundle, clients = C.service_workload(service), prng = prng }, methods)
end

--- Returns the next call that the module's workload wants, or a random one if it has none. -> name, packed list of arguments, whether it is a
--- query; nil: the client pauses
function methods:next(client, now_ms)
  local name, args, query, clients = native.buffer(), native.buffer(), ffi.new 'bool[1]', self.clients
  if clients.next(clients.context, client, now_ms, self.prng, name, args, query) then return native.text(name), native.text(args), query[0] end
  local wrong = native.string(clients.wrong(clients.context))
  if wrong then error(wrong, 0) end
end

--- Returns a random call by the declared arguments, even if there is a workload. nil: the module lists no commands.
function methods:make_up()
  local name, args, query = native.buffer(), native.buffer(), ffi.new 'bool[1]'
  if C.service_make_up(self.service, self.prng, name, args, query) then return native.text(name), native.text(args), query[0] end
end

--- Returns whether a command can only be called in a session.
function methods:demands_session(name) return self.clients.demands_session(self.clients.context, native.slice(name)) end

--- Keeps the arguments and the answer of a command that succeeded: later calls use them again.
function methods:learn(name, args, answer)
  local clients = self.clients
  clients.begun(clients.context, 1, native.slice(name), native.slice(args), native.slice '', false)
  clients.ended(clients.context, 1, 0, C.SWARM_OK, ffi.new('struct replica_world_reply', { index = 1, value = native.slice(answer) }))
end

--- Tells how a call ended. Returns a sentence if the service must not answer so: with SCRIPT_ERROR to a call as its author means it.
---@param answer string packed: the value, or the error map
---@param index integer of the call's entry, or of the state that a query read; 0: it got no further than a node
---@return string? wrong
function methods:judge(client, name, args, query, ok, answer, index)
  local clients, reply = self.clients, ffi.new('struct replica_world_reply', { index = index, value = native.slice(answer) })
  clients.begun(clients.context, client, native.slice(name), native.slice(args), native.slice '', query)
  clients.ended(clients.context, client, 0, ok and C.SWARM_OK or C.SWARM_REFUSED, reply)
  return native.string(clients.wrong(clients.context))
end

return random_calls
