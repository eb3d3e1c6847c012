-- tidelock/options.lua: checks a table of options against the list of those that a function takes, like 'ttl:ms renew:boolean'.
--
-- An ignored option could lose data, so a slip is an error. The client for plain Lua has this file too.
local options = {}

if jit then jit.off(true, true) end -- a compiled loop over pairs() can miss keys: LuaJIT's issues 827 and 1510

--- The options of the client and the test host, by function. A kind is a type of Lua, or one of KINDS.
---@type table<string, string>
options.OF = {
  ['client.new'] = 'ca:text cluster_id:string connect:function discover:boolean insecure:boolean key:text now:function '
    .. 'sleep:function timeout:ms token:string|function',
  ['client.connect_visitor'] = 'ca:text cluster_id:string connect:function discover:boolean insecure:boolean now:function '
    .. 'sleep:function timeout:ms',
  ['client:session'] = 'on_lost:function renew:boolean ttl:ms',
  ['client:watch'] = 'from:text prefix:string',
  ['client:work'] = 'concurrency:number on_error:function stop:function',
  ['task.fail'] = 'data:any definite:boolean retry:boolean',
  ['test.host'] = 'now:number seed:number',
  ['test.policy'] = 'may_fail:boolean nodes:number|table now:number',
  ['h:advance'] = 'due:boolean may_fail:boolean',
  ['h:cancel'] = 'force:boolean service:text',
  ['h:deploy'] = 'accept:table budget:number drop:table',
  ['h:reopen'] = 'service:text',
  ['h:retry'] = 'service:text',
  ['h:session'] = 'ttl:ms',
  ['h:show'] = 'service:text',
  ['h:with'] = 'done_below:number seq:number session:text',
  ['attempt:fail'] = 'code:text data:any definite:boolean message:string retry:boolean',
}

local KINDS = {
  any = { 'anything', function() return true end },
  ms = { 'a positive number of ms', function(value) return type(value) == 'number' and value > 0 end },
  text = { 'a string that is not empty', function(value) return type(value) == 'string' and value ~= '' end },
}

local warned = {}

--- Writes a line to standard error. A script on virtual time replaces it.
---@param line string
function options.write(line) io.stderr:write(line) end

--- Prints a warning, unless it has been printed before.
---@param text string
function options.warn(text)
  if not warned[text] then options.write('tidelock: warning: ' .. text .. '\n') end
  warned[text] = true
end

-- Returns what the value should have been; nil if it is of one of these kinds.
local function expected(value, kinds)
  local words = {}
  for kind in kinds:gmatch '[^|]+' do
    if type(value) == kind or KINDS[kind] and KINDS[kind][2](value) then return nil end
    words[#words + 1] = KINDS[kind] and KINDS[kind][1] or 'a ' .. kind
  end
  return table.concat(words, ' or ')
end

--- Looks for an unknown or mistyped option. `false` counts as absent, as in `ca = secure and FILE`.
---@param given any
---@param list string
---@return string? why
function options.fault(given, list)
  if given and type(given) ~= 'table' then return 'the options must be a table, not a ' .. type(given) end
  for key, value in pairs(given or {}) do
    local kinds = type(key) == 'string' and key:find '^[%w_]+$' and (' ' .. list):match(' ' .. key .. ':(%S+)')
    if not kinds then return ('unknown key %s; there are %s'):format(tostring(key), (list:gsub(':%S+', ''):gsub(' ', ', '))) end
    local wanted = value and expected(value, kinds)
    if wanted then return ('%s must be %s'):format(key, wanted) end
  end
end

--- Raises an error at the line that called the function, if its options have a fault.
---@param name string the function, a key of options.OF
---@param given any
function options.check(name, given)
  local why = options.fault(given, options.OF[name])
  if why then error(name .. ': ' .. why, 3) end
end

return options
