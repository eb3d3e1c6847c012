-- tools/check/flow_object.lua: the `flow` argument of a function in `flows`, and its fields.
local value, words = require 'tools.check.value', require 'tools.check.words'

local flow_object = {}

local members = {}
for _, member in ipairs(require 'tidelock.api'.flow) do
  members[member.name] = member.kind == 'FUNCTION' or ({ string = value.text, integer = value.number })[member.type] or value.any
end

--- Returns the value of `flow.name`.
---@param say fun(text: string) reports an error
---@param of string 'step' inside the function of a step, 'cancel' inside a flow's `cancel`
---@param name string
---@param of_ctx table<string, true> the fields of ctx
---@return lint.value
function flow_object.field(say, of, name, of_ctx)
  if name == 'restart' and of == 'cancel' then
    say 'flow.restart: a cancelled flow cannot start over; start another flow in a step'
  elseif members[name] == true then
    if of ~= 'step' then return value.host('flow_function', name, of) end
    say(('flow.%s: a step cannot contain another step; call it after flow.step has returned'):format(name))
  elseif members[name] then
    return members[name]
  elseif of_ctx[name] then
    say(("a flow gets `flow` instead of ctx; use ctx.%s in a step: flow.step('NAME', function(ctx) ... end)"):format(name))
  else
    say(("flow has no field '%s'; %s"):format(name, words.instead(name, members)))
  end
  return value.any
end

-- What to write instead of a call that discards its results.
local KEPT = { task = '`local _, err = flow.task(...)` and `if err then error(err) end`',
  tasks = '`local _, errors = flow.tasks(...)`, and test `errors`' }

--- Reports a call as a statement of a function that returns its failure.
---@param module lint.module
---@param say fun(text: string)
---@param name string the field of `flow`
---@param args lint.value[]
function flow_object.look_at_discarded(module, say, name, args)
  if not KEPT[name] then return end
  local ordered = name == 'task' and args[1] and value.is(args[1])
  for task, declared in pairs(module.tasks) do
    if declared.done and (not ordered or ordered == task) then return end -- `done` gets the error
  end
  say(('flow.%s: its results are discarded, so the flow continues after a failure; write %s; to ignore failures, write '
    .. '`local _ = flow.%s(...)`'):format(name, KEPT[name], name))
end

--- Finds an assignment to a variable outside a step. It is lost when the flow is replayed, because the step does not run again.
---@param code lint.function of the step, or of a function in it
---@param ignored table<integer, any> the upvalues that are not variables of the flow
---@return string? name
function flow_object.assigned_variable(code, ignored)
  for _, i in ipairs(code.code) do
    if i.op:find '^USET' and not ignored[i.a] then return code.upvalues[i.a].name end
    if i.op == 'FNEW' then
      local inner, own = code.constants[i.d], {}
      for n = 0, inner.upvalues_count - 1 do own[n] = inner.upvalues[n].is_local or ignored[inner.upvalues[n].index] end
      local name = flow_object.assigned_variable(inner, own)
      if name then return name end
    end
  end
end

--- Records the literal names that a call of ctx.signal sends, or that a call of flow.wait accepts.
---@param run { sent: table<string, table>, awaited: table<string, true>, awaits_any?: boolean }
---@param f { what: string, name: string } a function of the host
---@param args lint.value[]
---@param file string
---@param line integer
function flow_object.note_signals(run, f, args, file, line)
  local sent = f.what == 'function' and f.name == 'signal' and args[2] and value.is(args[2])
  if type(sent) == 'string' then run.sent[('%s:%d:%s'):format(file, line, sent)] = { file = file, line = line, name = sent } end
  if f.what ~= 'flow_function' or f.name ~= 'wait' then return end
  local given = args[1] or value.any
  for _, one in ipairs(given.items and given.items[1] and given.items or { given }) do
    local name = value.is(one)
    if type(name) == 'string' then run.awaited[name] = true else run.awaits_any = true end
  end
end

--- Adds a note for each signal that is sent, but that no flow waits for.
---@param run table as for note_signals, with `notes`
function flow_object.look_at_signals(run)
  for _, sent in pairs(run.awaits_any and {} or run.sent) do
    run.notes[#run.notes + 1] = not run.awaited[sent.name] and { file = sent.file, line = sent.line,
      text = ("ctx.signal: no flow.wait names the signal '%s'; %s"):format(sent.name, words.instead(sent.name, run.awaited)) } or nil
  end
end

return flow_object
