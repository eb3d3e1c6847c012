-- cli/history.lua: checks histories of clients.
local history, wire = require 'tidelock.history', require 'tidelock.wire'

local SECONDS, SECONDS_MAX = 60, 86400
local EXIT = { ['linearizable'] = 0, ['NOT linearizable'] = 1, ['unknown'] = 2 }

local function print_json(file, r, why, line)
  local out = { file = file, verdict = r and r.verdict or 'bad input', error = why, line = line }
  for _, name in ipairs { 'operations', 'keys', 'undecided', 'key', 'prefix', 'line', 'opid', 'shortest', 'failed' } do
    if r then out[name] = r[name] end
  end
  if r and r.events then
    out.lines, out.states, out.states_more = {}, {}, r.states_more
    for i, event in ipairs(r.events) do out.lines[i] = event.line end
    for i, s in ipairs(r.states) do out.states[i] = s.present and '=' .. s.text or 'nil' end
  end
  io.stdout:write(wire.pack_json(wire.pack(out)), '\n')
end

return {
  summary = 'check client histories for linearizability', part = 'Tools', pages = 'histories',
  forms = { { 'tidelock history check FILE...' } },
  paragraphs = { [[Prints one verdict for each file: linearizable; NOT linearizable, and the shortest prefix of its events that shows it; or
    unknown. FILE is in lin1 (tidelock help histories), - is standard input.]] },
  options = {
    { '--timeout TIME', 'give up on a file after this long, and say unknown (60s; a bare number is seconds)' },
    { '--json', 'print one object for each file: {"file":...,"verdict":...}' },
  },
  exits = '0 all are linearizable, 1 one is not, 2 one is unknown, 3 one is invalid or cannot be read (of several, the first of 3, 1, 2)',
  run = function(options, words, cli)
    if words[1] ~= 'check' then cli.stop(2, 'history check FILE...') end
    if not words[2] then cli.stop(2, 'check which file? like: tidelock history check history.txt') end
    local seconds = cli.seconds(options, 'timeout', 0.001, SECONDS_MAX) or SECONDS
    local seen = {}
    for i = 2, #words do
      local file = words[i]
      local r, why, line = history.check_file(file, seconds)
      seen[r and EXIT[r.verdict] or 3] = true
      if options.json then print_json(file, r, why, line)
      elseif r then io.stdout:write(history.explain(file, r))
      else cli.say('tidelock: ', file, line and (':%d'):format(line) or '', ': ', why, line and ' (tidelock help histories)' or '') end
      io.stdout:flush()
    end
    return seen[3] and 3 or seen[1] and 1 or seen[2] and 2 or 0
  end,
}
