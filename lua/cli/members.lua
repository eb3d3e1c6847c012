-- cli/members.lua: lists the members, and changes them: sends one request and waits for the decision to take effect.
local wire, client, sys = require 'tidelock.wire', require 'tidelock.client', require 'tidelock.sys'
local call, status, text, common = require 'cli.call', require 'cli.status', require 'cli.members_text', require 'cli.common_options'
local membership, join_options, shell = require 'internal.members', require 'cli.join_options', require 'internal.shell'
local majority = require 'cli.members_majority'

local members = {
  summary = 'list, add, promote and remove members', part = 'Operate', pages = 'members policies',
  forms = {
    { 'tidelock members', 'list the members: which vote, do not answer, or lag' },
    { 'tidelock members add ID=H:P', 'let the node join, and print the line that starts it' },
    { 'tidelock members promote ID', 'let it vote, as soon as it has joined and caught up' },
    { 'tidelock members demote ID', 'it stays a member, but no longer votes' },
    { 'tidelock members remove ID', 'it is no longer a member, and its node stops' },
    { 'tidelock members replace OLD ID=H:P', 'the node joins, and takes the place of OLD when it has caught up' },
    { 'tidelock members address ID=H:P', 'change the address at which the others find it' },
    { 'tidelock members history', 'list what was decided, by whom, and why' },
  },
  examples = {
    { 'tidelock members add 4=127.0.0.1:7304', 'node 4 may join' },
    { 'tidelock members replace 3 5=127.0.0.1:7305', 'node 5 replaces node 3' },
    { 'tidelock members promote 4 demote 2', 'several at once are one change' },
  },
  paragraphs = { [[The command waits until the change is done, for at most --timeout; for a node that has yet to join, it waits only
    for the invitation. If a policy is deployed (deploy --policy), it may refuse the change.
    --force skips the policy, and lets a node vote that has not caught up; the history records it.]],
    [[A node that still runs at its old address is cut off by members address, until it restarts at the new one. If that leaves no
    majority, the command refuses the change without --force.]] },
  options = {
    { '--why TEXT', 'the reason, for the history' },
    { '--expect ID', 'only if this is the current configuration (members --json shows it)' },
    { '--no-wait', 'wait neither for a node that has yet to join, nor until the change is done' },
    { '--force', 'skip the policy, and the checks that a node has caught up and that a new address leaves a majority' },
    common.read 'a list or the history', common.to(), common.timeout '30s; a list or the history: 5s',
    common.json 'a list has the members as the log has them',
  },
}

local TELL_MS, ASK_MS = 5000, 1000

-- --- asking ---

-- all: the last result of tidelock.members, or nil; changes: what was refused
local function refused(options, err, cli, is_query, all, changes)
  local code = call.refused(options, err, cli, is_query)
  local advice = not is_query and not options.json and text.advice(err, all, changes)
  if advice then cli.say('tidelock: ', advice) end
  return code
end

-- Asks each member for its status. -> the answers by address
local function ask_all(options, timeout)
  local own = {}
  for _, said in ipairs(status.examine(call.addresses(options), math.min(timeout, ASK_MS)) or {}) do own[said.address] = said end
  return own
end

local function print_read(name, options, c, cli)
  local value, err, index = c:raw(name, wire.pack({}), { query = true, read = options.read or 'linearizable' }, true)
  if not value then return call.refused_list(options, err, cli) end
  if options.json then call.print_answer(options, value, index) return 0 end
  local all, lines = select(2, wire.unpack(value)), {}
  if name == 'tidelock.members' then lines = text.table_of(all, ask_all(options, c.timeout))
  else for i, line in ipairs(all) do lines[i] = text.line_of(line) end end
  for _, line in ipairs(lines) do io.stdout:write(shell.complete(line), '\n') end
  if #lines == 0 then cli.say('no change was decided yet') end
  return 0
end

-- Prints repeatedly what the change waits for. -> tell, for membership.await; clear, for the end
local function show_progress(c, deadline, cli)
  local told, terminal, shown = c:clock(), sys.isatty(2), false
  local function tell()
    if c:clock() - told <= (terminal and 1000 or TELL_MS) then return end
    local progress = text.progress((membership.look(c, 'tidelock.members', deadline)))
    if terminal then io.stderr:write('\r', 'decided; ', progress, ' \27[K')
    else cli.say('tidelock: the change is decided, and not done yet; ', progress) end
    told, shown = c:clock(), terminal
  end
  return tell, function() if shown then io.stderr:write('\r\27[K') end end
end

-- Makes a client of all members, because the node that was asked may be removed. If the leader's address is among the given ones, it
-- comes first: a follower that the leader cannot reach passes a change on, and gets no answer.
-- -> client, the members; nil, error: nothing was sent
local function widen(c, options, deadline)
  local all, err = membership.find(c, deadline)
  if not all then return nil, err end
  local list = {}
  for address in call.addresses(options):gmatch '[^,]+' do list[#list + 1] = address end
  for _, m in ipairs(all.members) do
    local place
    for i, address in ipairs(list) do if address == m.address then place = i end end
    if not place then list[#list + 1] = m.address
    elseif m.is_leader then table.insert(list, 1, table.remove(list, place)) end
  end
  local wide = client.new(table.concat(list, ','), { timeout = c.timeout })
  if not wide then return c, all end
  for _, address in ipairs(wide.list) do if wide:exposes(address) then return c, all end end -- `c` may use a tunnel
  wide.notice = c.notice
  c:close()
  return wide, all
end

-- --- changing ---

-- Waits until the decision has taken effect, has failed, or the command's time is up.
local function see_through(options, c, index, deadline, cli)
  local tell, clear = show_progress(c, deadline, cli)
  local line = membership.await(c, index, deadline, tell)
  clear()
  local err = membership.undone(line, index)
  if err then return refused(options, err, cli) end
  if options.json then call.print_answer(options, wire.pack { decision = line.index, configuration = line.configuration }, index)
  else cli.say(('done: %s (configuration %.0f)'):format(text.changes(line.changes), line.configuration)) end
  return 0
end

--- A hold is not stored, so a new member needs the option too.
---@param c table a client of the cluster
---@return string option after a space; empty if no member is held
local function hold_option(c)
  local node = c:query 'tidelock.status' or {}
  local hold = node.runtime_hold
  if not hold or hold.lowest == 0 then return '' end
  return (' --runtime %.0f'):format(hold.lowest)
end

local function change(options, words, c, deadline, cli)
  local changes, why = text.read(words)
  if not changes then cli.stop(2, why) end
  local how = { force = options.force, why = options.why, expected = cli.number(options, 'expect', 1, 2^53), at_once = options['no-wait'] }
  local wide, all = widen(c, options, deadline)
  if not wide then return refused(options, all, cli, true) end
  -- The checks get a small part of the time, so that a hung node cannot make the change time out.
  local ask_ms = math.max(1, math.min(ASK_MS, (deadline - c:clock()) / 10))
  local refusal = not options.force and majority.refusal(changes, call.addresses(options), ask_ms)
  if refusal then return call.refused(options, refusal, cli) end
  local answer, err, index, now = membership.ask(wide, all, changes, how, deadline, function(late) cli.say('tidelock: ', late) end)
  local code = 0
  if not answer then code = refused(options, err, cli, false, now, changes)
  elseif answer.decision and not options['no-wait'] then code = see_through(options, wide, answer.decision, deadline, cli)
  elseif options.json then call.print_answer(options, wire.pack(answer), index)
  elseif answer.invited then
    local line, address = text.join_line(changes, answer.invited, all, call.addresses(options))
    local words_needed, notes = join_options(wide:query 'tidelock.metrics' or '', address, options)
    words_needed = words_needed .. hold_option(wide)
    table.insert(notes, 1, ('Start it where %s leads to it'):format(address))
    cli.say(('node %.0f may join. %s:'):format(answer.invited, table.concat(notes, '; ')))
    io.stdout:write(line, words_needed, '\n')
  elseif answer.withdrawn then cli.say(('node %.0f is not invited any more'):format(answer.withdrawn))
  elseif answer.member then cli.say(('node %.0f is a member already'):format(answer.member))
  else cli.say(('decided at entry %.0f'):format(answer.decision)) end
  if code == 0 and not options.json and not options.to then
    local after = answer.decision and membership.look(wide, 'tidelock.members', deadline) or all -- a node may have joined since
    local moved = text.moved(changes, all, after, call.addresses(options), answer.decision and not options['no-wait'])
    if moved then cli.say('tidelock: ', moved) end
  end
  wide:close()
  return code
end

function members.run(options, words, cli)
  local lists = words[1] == nil or words[1] == 'history'
  if lists and (options.force or options.why or options.expect or options['no-wait']) then
    cli.stop(2, 'name a change: add, promote, demote, remove, replace or address (tidelock help members)')
  end
  if words[1] == 'history' and words[2] then cli.stop(2, 'members history takes no arguments') end
  if options.read and not lists then cli.stop(2, '--read is for a list or the history: a change goes through the leader') end
  call.check_read(options, cli)
  local timeout = options.timeout or lists and 5000 or 30000
  local c = call.client(options, cli, timeout)
  if not lists then return change(options, words, c, c:clock() + timeout, cli) end
  local code = print_read(words[1] and 'tidelock.members_history' or 'tidelock.members', options, c, cli)
  c:close()
  return code
end

return members
