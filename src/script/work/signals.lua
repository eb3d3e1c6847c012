-- Decides whether a signal is buffered if its flow is not waiting for it (RULE_SIGNALS_ONCE). common.lua has the rules for this code.
--
-- A client may repeat a command before the flow has moved on, and the buffered copy would answer the next wait. The saved steps tell which
-- signal came last, so this also protects flows that older code has started. flow.restart deletes those steps, and keeps that name in the
-- flow's field `received`.
local host, _, work = ...
local steps = work.steps

---Returns the name of the signal that the flow's latest wait has received, or nil.
---@param id string
---@param row table
---@return string?
function work.last_received(id, row)
  if not host.signals_once() then return nil end
  for position = row.steps, 1, -1 do
    local saved = steps:get({ id, position })
    if saved.kind == 'wait' then return saved.result and (saved.signal or saved.name) end
  end
  return row.received
end

---Raises CONFLICT if a client repeats a signal.
---@param id string
---@param row table
---@param name string
---@param options any of ctx.signal
---@return boolean
function work.should_buffer(id, row, name, options)
  local buffer = nil
  if host.has_unbuffered_signals and type(options) == 'table' then buffer = rawget(options, 'buffer') end
  if buffer ~= nil then return buffer ~= false end
  if host.signals_once() and host.runs_command() and (work.flows.signals:first({ id, name }) or work.last_received(id, row) == name) then
    host.fail('CONFLICT', ("ctx.signal: the flow '%s' already has the signal '%s'; to keep a repeated signal for a later wait, write "
      .. 'ctx.signal(id, name, value, { buffer = true })'):format(id, name))
  end
  return true
end
