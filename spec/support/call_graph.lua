-- spec/support/call_graph.lua: which source file calls which, as the symbols of the object files tell it.
local compiler = require 'spec.support.compiler'
local graph = {}

local function lines_of(command)
  local out, pipe = {}, assert(io.popen(command))
  for line in pipe:lines() do out[#out + 1] = line end
  pipe:close()
  return out
end

-- Reads the object files of a build whose sources are there: an older build leaves others.
-- -> { [file] = { [file it calls] = true } }
function graph.read(build)
  local defined, used, calls = {}, {}, {}
  for _, line in ipairs(lines_of(("find src -name '*.c' ! -path src/cli/bytecode.c ! -name platform_posix.c | sort"
    .. " | sed 's|^src/|%s/|; s|c$|o|' | xargs " .. compiler.NM .. ' -A')
    :format(build))) do
    local path, kind, name = line:match('^(.-)%.o:%x* +(%a) (.+)$')
    local file = path:sub(#build + 2)
    calls[file] = calls[file] or {}
    if kind == 'U' then used[#used + 1] = { file, name } elseif kind:find('[TDBRC]') then defined[name] = file end
  end
  for _, one in ipairs(used) do
    local to = defined[one[2]]
    if to and to ~= one[1] then calls[one[1]][to] = true end
  end
  return calls
end

-- Returns the part of a graph that has only the files under `folder` (like 'replica' or 'tools/sim').
function graph.within(calls, folder)
  local part = {}
  for file in pairs(calls) do part[file] = file:sub(1, #folder + 1) == folder .. '/' and {} or nil end
  for file, inside in pairs(part) do
    for to in pairs(calls[file]) do inside[to] = part[to] and true end
  end
  return part
end

-- The circles: files of which each reaches each other one (Tarjan). -> lists of two files and more, the longest first
function graph.circles(calls)
  local index, low, on, stack, count, found = {}, {}, {}, {}, 0, {}
  local function visit(file)
    count = count + 1
    index[file], low[file], on[file] = count, count, true
    stack[#stack + 1] = file
    for to in pairs(calls[file]) do
      if not index[to] then
        visit(to)
        low[file] = math.min(low[file], low[to])
      elseif on[to] then low[file] = math.min(low[file], index[to]) end
    end
    if low[file] ~= index[file] then return end
    local circle = {}
    repeat
      local one = table.remove(stack)
      on[one] = nil
      circle[#circle + 1] = one
    until one == file
    if #circle > 1 then
      table.sort(circle)
      found[#found + 1] = circle
    end
  end
  for file in pairs(calls) do if not index[file] then visit(file) end end
  table.sort(found, function(a, b) return #a > #b or #a == #b and a[1] < b[1] end)
  return found
end

return graph
