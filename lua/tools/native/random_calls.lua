-- tools/native/random_calls.lua: chooses calls of a service, like the clients of a simulated cluster (tools/sim/workload/service.h).
local native, packed, wire = require 'tools.native', require 'tools.packed', require 'tidelock.wire'
local machine = require 'tools.native.machine'
local ffi, C = native.ffi, native.C
if jit then jit.off(true, true) end

local LEHMER = 2 ^ 31 - 1
local WORD_MAX = 32 -- bytes of a string literal that may become an argument
local NO_CLIENT = 0
local OUTCOMES = { ok = C.SWARM_OK, refused = C.SWARM_REFUSED, unknown = C.SWARM_UNKNOWN }

local random_calls, methods = {}, {}
methods.__index = methods

--- Returns a function that draws a whole number from 1 to n, by a seed.
---@param seed integer
---@return fun(n: integer): integer draw, ffi.cdata* prng
function random_calls.chance(seed)
  local prng = ffi.new 'struct prng'
  C.prng_seed(prng, native.whole('seed', seed, 0, 2 ^ 53))
  -- Most numbers are small and drawn in Lua (Lehmer's generator): a call of C costs ten times as much.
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

--- Returns whether packed arguments are plain values, as service_is_plain in tools/sim/workload/service.h.
---@param args string
---@return boolean
function random_calls.is_plain(args) return C.service_is_plain(native.slice(args)) end

-- Offers the short string literals of a bundle's main file as arguments, except for the codes of ctx.fail.
local function add_words(service, bundle)
  local opened, seen = select(2, wire.unpack(bundle)), {}
  for _, file in ipairs(opened[5]) do
    local source = file[1] == opened[4] and file[2]:gsub('%.fail[%s(]*[\'"][%w_]+[\'"]', '') or ''
    for _, word in source:gmatch '([\'"])([%w_*-]+)%1' do
      if not seen[word] and #word <= WORD_MAX then C.service_add_word(service, native.slice(word)) end
      seen[word] = true
    end
  end
end

--- Returns the struct service of a bundle, which the caller keeps alive; or nil and why the service cannot be called.
---@param bundle string
---@param examples? tools.example[]
---@param others? string[] bundles of the services that a workload may name, too
---@param call_all? boolean clients call those like the first
---@param runtime? integer under which the code was deployed; the default is the newest
function random_calls.service(bundle, examples, others, call_all, runtime)
  local why = native.buffer()
  local service = C.service_new(native.slice(bundle), runtime or C.RUNTIME_NEWEST, why)
  if service == nil then return nil, native.text(why) end
  ffi.gc(service, C.service_free)
  add_words(service, bundle)
  for _, other in ipairs(others or {}) do
    if not C.service_add_other(service, native.slice(other), call_all == true, why) then return nil, native.text(why) end
    if call_all then add_words(service, other) end
  end
  for i, one in ipairs(examples or {}) do
    local args = packed.from_json(one.args or '[]')
    if not args or not (one.args or '['):find '^%s*%[' then error(('examples[%d]: args must be a JSON list'):format(i), 0) end
    C.service_add_example(service, native.slice(one.name), native.slice(args), (random_calls.caller(one)))
  end
  return service
end

--- Returns the slice that stands for a caller in C: a ticket without a session. Raises an error if a request cannot carry it.
---@param caller { user?: string, claims?: table }
---@return ffi.cdata* slice, string bytes
function random_calls.caller(caller)
  local ticket = machine.ticket(caller)
  local bytes = ticket and wire.pack(ticket) or ''
  return native.slice(bytes), bytes
end

--- Returns the ticket in such a slice; nil: the caller has no name.
---@return table?
function random_calls.ticket(slice) return slice.size > 0 and select(2, wire.unpack(native.text(slice))) or nil end

--- Returns what makes calls of a bundle's commands and queries; or nil and why nobody can.
---@param bundle string
---@param prng ffi.cdata* of random_calls.chance
---@param examples? tools.example[]
---@param runtime? integer as for random_calls.service
function random_calls.new(bundle, prng, examples, runtime)
  local service, why = random_calls.service(bundle, examples, nil, nil, runtime)
  if not service then return nil, why end
  return setmetatable({ service = service, bundle = bundle, clients = C.service_workload(service), prng = prng }, methods)
end

local function chosen(self, name, args, query)
  return native.text(name), native.text(args), query[0], random_calls.ticket(self.clients.caller(self.clients.context))
end

--- Returns the next call that the module's workload wants, or a random one if it has none. -> name, packed list of arguments, whether it is a
--- query, its caller's ticket or nil; nil: the client pauses
function methods:next(client, now_ms)
  local name, args, query, clients = native.buffer(), native.buffer(), ffi.new 'bool[1]', self.clients
  if clients.next(clients.context, client, now_ms, self.prng, name, args, query) then return chosen(self, name, args, query) end
  local wrong = native.string(clients.wrong(clients.context))
  if wrong then error(wrong, 0) end
end

--- Returns a random call by the declared arguments, even if there is a workload. nil: the module lists no commands.
function methods:make_up()
  local name, args, query = native.buffer(), native.buffer(), ffi.new 'bool[1]'
  if C.service_make_up(self.service, self.prng, name, args, query) then return chosen(self, name, args, query) end
end

--- Returns what a task's `simulate` answers: its result, or nil and the error.
---@param task string without its mount
function methods:simulate(task, input, now_ms)
  local bytes, out = input ~= nil and wire.pack(input) or '', native.buffer()
  local ok = C.service_simulate(self.service, task, native.slice(bytes), now_ms, C.prng_next(self.prng), out)
  local _, value = wire.unpack(native.text(out))
  if ok then return value end
  return nil, value
end

--- Returns whether a command can only be called in a session.
function methods:demands_session(name) return self.clients.demands_session(self.clients.context, native.slice(name)) end

--- Tells how the call ended that `next` has returned last for this client, which its workload then finds in ctx.results.
---@param client integer
---@param outcome 'ok'|'refused'|'unknown'
---@param answer string packed: the value, or the error map; empty: no reply came
function methods:add_result(client, outcome, answer) C.service_add_result(self.service, client, OUTCOMES[outcome], native.slice(answer)) end

--- Keeps the arguments and the answer of a command that succeeded: later calls use them again.
---@param unchecked? boolean another version may have answered, so `returns` does not apply
function methods:learn(name, args, answer, unchecked)
  local clients = self.clients
  clients.begun(clients.context, NO_CLIENT, native.slice(name), native.slice(args), native.slice '', false)
  local reply = ffi.new('struct replica_world_reply', { index = unchecked and 0 or 1, value = native.slice(answer) })
  clients.ended(clients.context, NO_CLIENT, 0, C.SWARM_OK, reply)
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
