-- cli/flow_actions.lua: the parts of `tidelock tasks` that read kept histories, reopen and settle flows, and end their sleeps and timeouts.
local call, shell, wire = require 'cli.call', require 'internal.shell', require 'tidelock.wire'

local flow_actions = {}

---@class cli.reopened the answer of MOUNT.tasks.reopen
---@field compensates boolean the flow declares `cancel`
---@field cancelled boolean `cancel` had already taken over
---@field repeats boolean continuing will run the last step or tasks again
---@field late? true continuing will give late results to `cancel`

-- The refusals that concern one flow, so that others may still be reopened.
local OF_ONE_FLOW = { BUDGET = true, CONFLICT = true, NOT_FOUND = true, QUOTA = true }
local CODES_MAX = 10 -- that a question names
local COMPENSATION_WARNING = 'warning: `cancel` may repeat a compensation that `run` has made; read the history before you cancel'

---@param mount string
---@param action string
---@param id string
---@return string
local function command_for(mount, action, id)
  local flag = (action == 'retry' or action == 'cancel') and id:find '^%d+$' and ' --flows' or ''
  return ('tidelock tasks %s%s --%s %s'):format(mount, flag, action, shell.quote(id))
end

-- A service that loads only by the rules of runtime 3 keeps that runtime's library, which lacks most commands for operators.
flow_actions.OLD_CODE = 'A service that 0.3.0 stored may need a new deploy first'

--- Prints a refusal.
---@param mount string
---@param err tidelock.error
---@param options table<string, any>
---@param cli table
---@param is_query? boolean
---@return integer status
local function refused(mount, err, options, cli, is_query)
  if err.code == 'UNKNOWN_COMMAND' then
    err.message = ('no service with tasks or flows runs as %s; see tidelock tasks. %s'):format(mount, flow_actions.OLD_CODE)
  end
  return call.refused(options, err, cli, is_query)
end

--- Reads an ended flow again, with its kept history. If that fails, it says why, and returns `shown` with a `history_error`.
---@param c tidelock.client
---@param mount string
---@param args string those of tasks.show, packed
---@param shown string the answer of tasks.show, packed
---@param cli table
---@return string packed
---@return integer? index
function flow_actions.read_history(c, mount, args, shown, cli)
  local packed, err, index = c:raw(mount .. '.tasks.history', args, { query = true }, true)
  if packed then return packed, index end
  assert(err)
  local advice = (err.code == 'BUDGET' or err.code == 'TOO_LARGE') and '; use a lower --limit, or raise that limit' or ''
  cli.say('warning: its history cannot be shown: ', err.code, ': ', err.message, advice)
  local fields = assert(require 'cli.console.show'.fields(shown))
  fields.history_error = wire.pack { code = err.code, message = err.message }
  return require 'tools.packed'.map(fields)
end

--- Adds to the NOT_FOUND of a retry or cancellation how to reopen the flow, if that is possible.
---@param c tidelock.client
---@param mount string
---@param id string
---@param err tidelock.error
---@param is_forced? boolean
function flow_actions.explain_not_found(c, mount, id, err, is_forced)
  local shown = c:query(mount .. '.tasks.show', id, 1)
  if not shown and id == 'all' then err.message = err.message .. '; to select many, add --flows and --state or --name' end
  if not (shown and shown.kept) then return end
  err.message = ('%s; the flow of this ID has ended with an error, so first run: %s'):format(err.message, command_for(mount, 'reopen', id))
  if is_forced then err.message = ('%s; to end it for good in one step: %s'):format(err.message, command_for(mount, 'settle', id)) end
end

--- Says how to reopen flows, if the first page of those that ended with an error has one with a history.
---@param c tidelock.client
---@param mount string
---@param options table<string, any>
---@param cli table
function flow_actions.offer_reopen(c, mount, options, cli)
  local name, code = options.name, shell.quote(options.code or 'CODE')
  local page = c:query(mount .. '.tasks.list', { flows = true, state = 'error', name = name, limit = 1000 })
  for _, row in ipairs(page and page.rows or {}) do
    if row.kept then
      return cli.say('flows that have ended with an error must be reopened first; --flows --state error shows their codes. To reopen those ',
        'of one code: tidelock tasks ', mount, name and ' --name ' .. name or '', ' --code ', code, ' --reopen all')
    end
  end
end

--- Says with which errors the selected flows have ended, the most frequent first.
---@param by_code table<string, integer>
---@param cli table
function flow_actions.say_codes(by_code, cli)
  local codes = require 'internal.names'.sorted(by_code)
  table.sort(codes, function(a, b) return by_code[a] > by_code[b] or by_code[a] == by_code[b] and a < b end)
  local parts = {} ---@type string[]
  for i = 1, math.min(#codes, CODES_MAX) do parts[i] = ('%d %s'):format(by_code[codes[i]], codes[i]) end
  if #codes > CODES_MAX then parts[#parts + 1] = 'and ' .. cli.count(#codes - CODES_MAX, 'other code') end
  local advice = codes[2] and '; some may have been rightly refused, so select one error with --code CODE' or ''
  cli.say_verbatim('the flows have ended with: ', table.concat(parts, ', '), advice)
end

---@param c tidelock.client
---@param mount string
---@param id string
---@param options table<string, any>
---@param cli table
---@return integer status
function flow_actions.reopen(c, mount, id, options, cli)
  local value, err, index = c:raw(mount .. '.tasks.reopen', wire.pack { id }, {})
  if not value then return refused(mount, assert(err), options, cli) end
  if options.json then
    call.print_answer(options, value, index)
    return 0
  end
  local facts = select(2, wire.unpack(value)) --[[@as cli.reopened]]
  local continued = facts.cancelled and 'its `cancel`' or 'it'
  cli.say_verbatim('flow ', id, ' is reopened, and now failed; a retry or the next deploy continues ', continued)
  if facts.repeats then
    cli.say 'its last step or failed tasks will run again'
  elseif not facts.late then
    cli.say 'no step will run again: it has ended with an error of its own, or its task may not be repeated'
  end
  cli.say('to continue it: ', command_for(mount, 'retry', id))
  if not facts.cancelled then cli.say('to cancel it: ', command_for(mount, 'cancel', id)) end
  local force = command_for(mount, 'cancel', id) .. ' --force'
  if facts.late then
    cli.say('`cancel` gets the late results that have arrived by then; if you have settled the flow by hand, end it instead: ', force)
  elseif facts.cancelled and not facts.repeats then
    cli.say('if `cancel` has ended on an unknown outcome, a retry ends in the same way; settle it by hand, and then run: ', force)
  end
  if facts.compensates then cli.say(COMPENSATION_WARNING) end
  if facts.compensates and facts.repeats and not facts.cancelled then cli.say("if a task's outcome is unknown, retry before you cancel") end
  return 0
end

---@param c tidelock.client
---@param mount string
---@param id string
---@return boolean
local function has_ended_for_good(c, mount, id)
  local shown = c:query(mount .. '.tasks.show', id, 1)
  if not shown or shown.state ~= 'ended' then return false end
  return shown.error ~= nil and shown.error.code == 'CANCELLED' and shown.kept == nil
end

--- Ends a flow for good, without its `cancel`. One that has ended with an error is reopened in the same entry, because a deploy
--- after a separate reopening would continue it.
---@param c tidelock.client
---@param mount string
---@param id string
---@param options table<string, any>
---@param cli table
---@return integer status
function flow_actions.settle(c, mount, id, options, cli)
  local reopen, cancel = mount .. '.tasks.reopen', mount .. '.tasks.cancel'
  local shown, problem = c:query(mount .. '.tasks.show', id, 1)
  if not shown then return refused(mount, assert(problem), options, cli, true) end
  local _, err, index = c:raw(cancel, wire.pack { id, true }, {})
  if err and err.code == 'NOT_FOUND' then
    _, err, index = c:raw('tidelock.batch', wire.pack { { reopen, { id } }, { cancel, { id, true } } }, {})
  end
  -- A repetition succeeds, because the answer to the first attempt may have been lost.
  local is_repeated = err and err.code == 'CONFLICT' and has_ended_for_good(c, mount, id)
  if err and not is_repeated then
    err.message = err.message and err.message:gsub('so it cannot be reopened$', 'so there is nothing to settle')
    return refused(mount, err, options, cli)
  end
  local may_have_task = is_repeated or shown.tasks and shown.tasks[1]
  if may_have_task then
    cli.say('warning: if a worker has already taken a task of this flow, it can still take effect; ',
      'look for its result with: tidelock tasks ', mount, ' --state late')
  end
  if options.json then
    call.print_answer(options, wire.pack(not is_repeated), index)
  elseif is_repeated then
    cli.say_verbatim('flow ', id, ' was already settled, or cancelled to its end; nothing was changed')
  else
    cli.say_verbatim('flow ', id, ' is settled: it has ended with CANCELLED, and cannot be reopened')
  end
  return 0
end

--- Reopens the selected flows. It continues after one that is refused, and then ends with the status of that refusal.
---@param c tidelock.client
---@param mount string
---@param found { rows: string[], more: boolean }
---@param options table<string, any>
---@param cli table
---@return integer status
function flow_actions.reopen_all(c, mount, found, options, cli)
  local selected = cli.count(#found.rows, 'flow')
  local changed, last_index, status, compensates = 0, 0, 0, false
  local cancelled = 0
  local late = 0
  local refusals = {} ---@type { id: string, code: string, message: string? }[]
  for _, id in ipairs(found.rows) do
    local value, err, index = c:raw(mount .. '.tasks.reopen', wire.pack { id }, {})
    last_index = index or last_index
    if not err then
      changed = changed + 1
      local facts = select(2, wire.unpack(value)) --[[@as cli.reopened]]
      compensates = compensates or facts.compensates
      if facts.late then
        late = late + 1
      elseif facts.cancelled then
        cancelled = cancelled + 1
      end
    elseif OF_ONE_FLOW[err.code] then
      refusals[#refusals + 1] = { id = id, code = err.code, message = err.message }
      status = call.exit_code(err)
      if not options.json then cli.say_verbatim('flow ', id, ' was not reopened: ', err.code, ': ', err.message or '') end
    else
      cli.say('stopped after reopening ', changed, ' of ', selected, '; it is safe to repeat the command')
      return refused(mount, err, options, cli)
    end
  end
  if options.json then
    call.print_answer(options, wire.pack { selected = #found.rows, changed = changed, refused = refusals }, last_index)
    return status
  end
  cli.say('reopened ', changed, ' of ', selected, found.more and '; --limit has left more' or '')
  if changed > 0 then
    cli.say('they are now failed, and the next deploy continues them; to continue all failed flows now: tidelock tasks ', mount,
      ' --flows --state failed', options.name and ' --name ' .. options.name or '', ' --retry all')
  end
  if cancelled > 0 then
    cli.say(cli.count(cancelled, 'flow'), ' had been cancelled, so only `cancel` continues; settle unknown outcomes of `run` by hand')
  end
  if late > 0 then
    cli.say(cli.count(late, 'flow'), ' will give late results to `cancel`; end any that you have settled by hand with ',
      '--flows --cancel ID --force')
  end
  if compensates then cli.say(COMPENSATION_WARNING) end
  return status
end

--- Ends a flow's present sleep or timeout. The request names that step, so it ends no later wait if the flow moves on meanwhile.
---@param c tidelock.client
---@param mount string
---@param id string
---@param options table<string, any>
---@param cli table
---@return integer status
function flow_actions.run(c, mount, id, options, cli)
  local shown, problem = c:query(mount .. '.tasks.show', id, 1)
  if not shown then return refused(mount, assert(problem), options, cli, true) end
  local value, err, index = c:raw(mount .. '.tasks.run', wire.pack { id, shown.steps or 0, shown.restarts or 0 }, {})
  if not value then return refused(mount, assert(err), options, cli) end
  if options.json then
    call.print_answer(options, value, index)
  elseif value == wire.pack(false) then
    cli.say_verbatim('flow ', id, ' no longer waits at step ', shown.steps, '; nothing was changed')
  else
    cli.say_verbatim('flow ', id, ' continues: its ', shown.awaits and 'wait has timed out' or 'sleep has ended', ' at step ', shown.steps)
  end
  return 0
end

return flow_actions
