-- spec/support/flows.lua: drives the flows and tasks of a service `m` on one state machine.
local assert = require 'luassert'
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local snapshot = require 'spec.support.snapshot'

-- A service whose flow `f` has this body. `more` is further source.
local function module(body, version, more)
  return ([[
local m = { name = 'm', version = %d, state = { rows = 'map' }, commands = {}, queries = {}, flows = {}, tasks = { job = {} } }
local function count(ctx) return ctx.db.rows:add('count', 1) end
function m.flows.f(flow, input) %s end
function m.commands.start(ctx, id, input, name) ctx.start(name or 'f', id, input) end
function m.commands.many(ctx, first, last) for i = first, last do ctx.start('f', ('%%06d'):format(i), i) end end
function m.commands.signal(ctx, ...) return ctx.signal(...) end
function m.queries.flow(ctx, id) return ctx.flow(id) end
function m.queries.row(ctx, key) return ctx.db.rows:get(key) end
%s
return m]]):format(version or 1, body, more or '')
end

-- Lets `ms` pass, and applies entries until nothing is due.
local function settle(m, ms)
  m.now = m.now + (ms or 0)
  while m:status().next_due_ms <= m.now do assert(m:due()) end
end

local function call(m, name, ...)
  local result, err = m:call('m.' .. name, ...)
  assert(not err, err and err.message)
  settle(m)
  return result
end

local function started(body, input, more)
  local m = machine.new { m = module(body, 1, more) }
  call(m, 'start', 'a', input)
  return m
end

local function flow(m, id) return (m:query('m.flow', id or 'a')) end
local function code(_, err) return err and err.code end
local function rows(m) return tonumber(m:status().rows) end
local function version(m) return m:query('tidelock.code')[1].version end

local function take(m, max) return call(m, 'job.take', 'lease' .. m.index, max or 1).tasks end

local function report(m, task, result, err)
  return call(m, 'job.report', { { id = task.id, key = task.key, attempt = task.attempt, result = result, error = err } })[1]
end

local function send(m, text, any_version)
  local ok, value = m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm', any_version = any_version }
    .. assert(machine.bundle('m', text)))
  if ok then return value end
  return nil, value
end

-- Applies the entries that continue a deploy. `each` may replace the machine. Returns the machine, and the deploy's error.
local function finish(m, each)
  local failure
  while m:status().sweeping or m:status().migrating do
    m = each and each(m) or m
    local ok, value = m:entry(9, machine.pack(core.ffi.string(m:status().migrating_mount)))
    if not ok then failure = value end
  end
  settle(m)
  return m, failure
end

-- Returns the error of a deploy, or nil.
local function deploy(m, text, any_version)
  local _, err = send(m, text, any_version)
  return select(2, finish(m)) or err
end

local function through_snapshot(m)
  local built
  snapshot.with_disk(function(disk)
    assert.equal('OK', snapshot.take(m, disk, 'a'))
    built = assert(snapshot.build(disk, 'a'))
  end)
  assert.equal(m:digest(), built:digest())
  built.now = m.now
  return built
end

return { module = module, settle = settle, call = call, started = started, flow = flow, code = code, rows = rows,
  version = version, take = take, report = report, send = send, finish = finish, deploy = deploy, through_snapshot = through_snapshot }
