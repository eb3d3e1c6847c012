-- cli/option_slips.lua: finds mistyped options of tidelock among those that go to a command without `args`, which accepts any option.
local declaration, node, words = require 'cli.declaration', require 'tidelock.node', require 'cli.words'
local interface = require 'internal.interface'

local option_slips = {}

local OWN = declaration.index(words.OPTIONS)
local DRY_RUN = { dry_run = true, dryrun = true }
local DASHES = { ['-'] = true, ['–'] = true, ['—'] = true }
local YES = { ['true'] = true, ['1'] = true, yes = true, on = true }
local ORDINARY = { ask = true, head = true, match = true, next = true, patch = true, ready = true, set = true, test = true, top = true,
  watch = true }

--- Returns the option of tidelock that a name nearly spells. It is stricter than a hint in an error, because the call may be right.
---@param name string
---@return string?
local function intended(name)
  if ORDINARY[name] then return nil end
  local best = nil
  local least = math.min(2, math.floor(#name / 3)) + 1
  for own in pairs(OWN) do
    local distance = node.distance(name:lower(), own)
    local wins_tie = best and distance == least and own < best
    if distance < least or wins_tie then best, least = own, distance end
  end
  return best
end

--- True if the call would change the state, and its function provably never sees the map of options, which follows the arguments.
---@param given cli.Given
---@param offer? tidelock.Offer
---@return boolean
local function writes_without_options(given, offer)
  if given.options['dry-run'] then return false end
  if given.options.batch then return true end
  local parameters = interface.parameters[offer]
  return parameters ~= nil and parameters <= #given.arguments
end

--- Warns of each near miss. Ends the command if an intended dry run would certainly be a real one.
---@param line cli.Line
---@param given cli.Given
---@param offer? tidelock.Offer
---@param cli table
function option_slips.check(line, given, offer, cli)
  if not line.name and not given.options.batch then return end
  local receiver = line.name or 'a batch'
  if line.stray then cli.say(('warning: --%s is not an option of tidelock, so %s gets it as a text argument'):format(line.stray, receiver)) end
  for _, word in ipairs(line.rest) do
    if line.plain or word == '--' then break end
    if DASHES[word:match '^(.-)dry[-_]?run$'] then
      cli.say(('warning: %s gets %s as text; for a dry run, write --dry-run, with two hyphens'):format(receiver, word))
    end
  end
  for _, option in ipairs(given.named) do
    local is_known = option.place or OWN[option.name]
    local own = not is_known and intended(option.name)
    if own then
      local asks_dry_run = DRY_RUN[option.name] and YES[tostring(option.value):lower()] and not line.is_query
      if asks_dry_run and writes_without_options(given, offer) then
        cli.stop(2, receiver, ' cannot receive --', option.name, ', so nothing was run; for a dry run, write --dry-run')
      end
      cli.say(("warning: %s does not declare --%s; did you mean tidelock's --%s?"):format(receiver, option.name, own))
    end
  end
end

return option_slips
