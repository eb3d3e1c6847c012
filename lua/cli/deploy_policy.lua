-- cli/deploy_policy.lua: before a deploy, runs a membership policy on a copy of the present members, and says what it decides.
local clean, members_text = require 'internal.escape'.line, require 'cli.members_text'
local deploy, machine = require 'internal.deploy', require 'tools.native.machine'
local policy_host = require 'tools.test.policy_host'

local HORIZON_S = 60 -- twice the time after which the shipped policies replace a silent voter
local DECISIONS_SHOWN = 8

--- Returns the members as a new policy would see them. Under manual the leader does not keep its observations current, so the links of
--- the node that answers say who is silent.
---@param membership table of tidelock.members
---@param status table of tidelock.status
---@return tidelock.policy.member[]
local function present_members(membership, status)
  local linked = {}
  for _, member in ipairs(status.members) do linked[member.id] = member.linked end
  for _, member in ipairs(membership.members) do
    member.is_leader = member.id == status.leader
    if linked[member.id] == false then
      member.silent_ms, member.steady_ms = math.max(member.silent_ms, 1), 0
    elseif membership.policy == 'manual' then
      member.silent_ms = 0
    end
  end
  return membership.members
end

--- Returns the number of voters, and how many more of them can fail before the majority is lost.
---@param members tidelock.policy.member[]
---@return { voters: integer, tolerates: integer }
local function tolerance(members)
  local voters, up = 0, 0
  for _, member in ipairs(members) do
    if member.role == 'voter' then voters, up = voters + 1, up + (member.silent_ms == 0 and 1 or 0) end
  end
  return { voters = voters, tolerates = math.max(0, up - math.floor(voters / 2) - 1) }
end

---@class tidelock.policy_preview
---@field decisions { after_s: integer, changes: string, why: string? }[]
---@field before { voters: integer, tolerates: integer }
---@field after { voters: integer, tolerates: integer }
---@field waits string?
---@field failure string?

---@param host tidelock.test.policy_host
---@param invited table<integer, true> the nodes whose invitations are not news
---@param input { answer: any }? of a policy that has one
---@return tidelock.policy_preview
local function run(host, invited, input)
  if input then host:input(input.answer) end
  local preview, seen = { decisions = {}, before = tolerance(host:status().members) }, 0
  for second = 0, HORIZON_S do
    host:advance(second == 0 and 999 or 1000)
    local decisions = host:decisions()
    for i = seen + 1, #decisions do
      local changes = {}
      for j, one in ipairs(decisions[i].op and { decisions[i] } or decisions[i]) do
        changes[j] = { one.op, one.id, one.with, one.address or '' }
      end
      table.insert(preview.decisions, { after_s = second, changes = members_text.changes(changes), why = decisions[i].why })
    end
    seen = #decisions
    for _, one in ipairs(host:status().invited) do
      if not invited[one.id] then
        table.insert(preview.decisions, { after_s = second, changes = members_text.changes { { 'add', one.id, 0, one.address } } })
      end
      invited[one.id] = true
    end
  end
  local status = host:status()
  preview.after, preview.waits, preview.failure = tolerance(status.members), status.waiting and status.waiting.why, host:failure()
  return preview
end

---@param preview tidelock.policy_preview
---@param out file*
local function print_decisions(preview, out)
  local decisions = preview.decisions
  if preview.failure and not decisions[1] then return end
  out:write(('if the members stay as they are, in its first %d s the policy decides%s\n'):format(HORIZON_S, decisions[1] and ':' or ' nothing'))
  for i = 1, math.min(#decisions, DECISIONS_SHOWN) do
    local one = decisions[i]
    out:write(('  after %d s: %s%s\n'):format(one.after_s, one.changes, one.why and ' -- ' .. clean(one.why) or ''))
  end
  if #decisions > DECISIONS_SHOWN then out:write(('  and %d more\n'):format(#decisions - DECISIONS_SHOWN)) end
  if (preview.waits or '') ~= '' then out:write('  then it waits: ', clean(preview.waits), '\n') end
end

local function count(number, what) return ('%d %s%s'):format(number, what, number == 1 and '' or 's') end

--- Says who steers the members through the query `name`, and reads its answer. Returns nil if that fails, as for an internal query.
---@param client table
---@param name string
---@param say fun(text: string)
---@return { answer: any }?
local function read_input(client, name, say)
  say(('note: this policy reads %s, so anybody who can write to or deploy the service %s steers the members'):format(name,
    name:match '^[^.]*'))
  local answer, err = client:query(name)
  if not err then return { answer = answer } end
  local reason = err.code == 'DENIED' and 'it is internal, or your token may not read it' or clean(err.message)
  if reason:find '^this is a command' then reason = 'it is a command; name a query as the input' end
  say(('warning: the policy was not tried, because this command cannot read %s: %s'):format(name, reason))
  return nil
end

---@alias internal.policy_output { say: fun(...: string), file: file*? } for remarks, and for the decisions

--- Tries a policy.
---@param client table
---@param built table as deploy.build returns it
---@param output internal.policy_output? nil: nothing is printed
---@return tidelock.policy_preview? preview nil if no node tells the members or the input, or if the cluster is too new
---@return string? failure
return function(client, built, output)
  local say = output and output.say or function() end
  local input_name = (deploy.shape(built.bundle) or {}).input
  local input = input_name and read_input(client, input_name, say)
  if input_name and not input then return nil end
  local membership, err = client:query 'tidelock.members'
  local status
  if membership then status, err = client:status() end
  if not status then
    say('warning: the policy was not tried, because no node lists the members: ', clean(err.message))
    return nil
  end
  local limits = status.service.limits
  local too_new = machine.refusal(limits.runtime)
  if too_new then
    say('warning: the policy was not tried, because ', too_new)
    return nil
  end
  local invited = {}
  for _, one in ipairs(membership.invited) do invited[one.id] = true end
  local now = math.max(status.now, os.time() * 1000) -- status.now is the time of the last entry, which may be old
  local host, why = policy_host.of_members(built.bundle, present_members(membership, status), limits, now)
  local preview
  if host then
    local ran, result = pcall(run, host, invited, input) -- the host raises if the policy would park the nodes
    host:close()
    if ran then preview = result else why = tostring(result) end
  end
  if preview then
    if output and output.file then print_decisions(preview, output.file) end
    local before, after = preview.before, preview.after
    if after.tolerates < before.tolerates then
      say(('warning: the cluster would tolerate fewer failures: %d with %s, instead of %d with %s'):format(after.tolerates,
        count(after.voters, 'voter'), before.tolerates, count(before.voters, 'voter')))
    end
    why = preview.failure
  end
  return preview, why and 'the policy fails on the present members: ' .. clean(why)
end
