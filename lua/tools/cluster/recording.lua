-- tools/cluster/recording.lua: writes the history of a cluster as a recorded run, which the page of a node shows.
--
-- Its lines are of the same form as those that `tidelock sim --trace` prints (spec/sim/README.md), but fewer: what a script did and saw.
local wire = require 'tidelock.wire'

local recording = {}

local function json(value) return value == nil and 'null' or wire.pack_json(assert(wire.pack(value))) end

-- A line: fields are pairs of a name and its text in JSON.
local function line(at, node, kind, ...)
  local parts = { ('{"at":%.0f'):format(at), node and ('"node":%d'):format(node) or nil }
  parts[#parts + 1] = '"kind":' .. json(kind)
  for i = 1, select('#', ...), 2 do
    local name, text = select(i, ...)
    parts[#parts + 1] = json(name) .. ':' .. text
  end
  return { at = at, text = table.concat(parts, ',') .. '}\n' }
end

local function add_call(lines, number, call)
  local args, request = {}, ('%d'):format(number)
  for i = 1, call.args.n do args[i] = json(call.args[i]) end
  lines[#lines + 1] = line(call.began, nil, 'request', 'request', request, 'name', json(call.name),
    'args', '[' .. table.concat(args, ',') .. ']')
  if not call.ended then return end
  local err = call.err
  lines[#lines + 1] = line(call.ended, nil, 'reply', 'request', request, 'ok', json(not err), 'definite', json(not err or err.definite == true),
    'value', json(err and { code = err.code, message = err.message, data = err.data } or call.value))
end

-- Makes the text of a recorded run. data: nodes (for each a list of { at, role, term }), events ({ at, kind, text, node }), calls (the list of
-- tools/cluster/call_history.lua)
function recording.text(data)
  local lines = {}
  for id, list in ipairs(data.nodes) do
    local ran = false
    for _, seen in ipairs(list) do
      ran = ran or seen.role ~= nil
      if not seen.role then lines[#lines + 1] = ran and line(seen.at, id, 'stopped') or nil
      elseif seen.term then lines[#lines + 1] = line(seen.at, id, 'state', 'role', json(seen.role), 'term', ('%.0f'):format(seen.term))
      else lines[#lines + 1] = line(seen.at, id, 'state', 'role', json(seen.role)) end
    end
  end
  for _, event in ipairs(data.events) do
    lines[#lines + 1] = line(event.at, event.node, 'script', 'what', json(event.kind), 'text', json(event.text))
  end
  for number, call in ipairs(data.calls) do add_call(lines, number, call) end
  for i, one in ipairs(lines) do one.order = i end
  table.sort(lines, function(a, b)
    if a.at ~= b.at then return a.at < b.at end
    return a.order < b.order
  end)
  for i, one in ipairs(lines) do lines[i] = one.text end
  return table.concat(lines)
end

return recording
