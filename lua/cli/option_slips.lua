-- cli/option_slips.lua: refuses mistyped options of tidelock among those that go to a command without `args`, which accepts any option.
local declaration, node, words = require 'cli.declaration', require 'tidelock.node', require 'cli.words'

local option_slips = {}

local OWN = declaration.index(words.OPTIONS)
local DASHES = { ['-'] = true, ['–'] = true, ['—'] = true }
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

--- Ends the command at a near miss, because the call would run for real, or at another cluster.
---@param line cli.Line
---@param given cli.Given
---@param cli table
function option_slips.check(line, given, cli)
  if not line.name and not given.options.batch then return end
  local receiver = line.name or 'a batch'
  if line.stray then cli.stop(2, '--', line.stray, ' is not an option of tidelock; to pass it as text, write it after ', receiver) end
  for _, word in ipairs(line.rest) do
    if line.plain or word == '--' then break end
    if DASHES[word:match '^(.-)dry[-_]?run$'] then
      cli.stop(2, word, ' is not an option; for a dry run, write --dry-run, with two hyphens. To pass it as text, write it after a word --')
    end
  end
  for _, option in ipairs(given.named) do
    local own = not (option.place or OWN[option.name]) and intended(option.name)
    if own then
      cli.stop(2, ("%s does not declare --%s; did you mean tidelock's --%s? Otherwise declare it in `args`, or pass a map: '{\"%s\": ...}'")
        :format(receiver, option.name, own, option.name))
    end
  end
end

return option_slips
