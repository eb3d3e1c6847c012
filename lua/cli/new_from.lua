-- cli/new_from.lua: the services of examples/ as beginnings for `tidelock new NAME --from`.
local pages = require 'tidelock.pages'

-- Each has a scenario, which does something before the leader is killed, meanwhile, and at last. NAME is the new service.
local scenarios = {
  bank = {
    "assert(c:call('NAME.open', 'ada', 100))\nassert(c:call('NAME.open', 'bob', 0))",
    "c:call('NAME.transfer', 'ada', 'bob', 3)",
    "assert(c:query('NAME.total') == 100)",
  },
  counter = {
    "assert(c:call('NAME.add', 'apples', 3))",
    "c:call('NAME.add', 'pears')",
    "assert(c:query('NAME.value', 'apples') == 3)",
  },
  kv = {
    "assert(c:call('NAME.set', 'colour', 'teal'))",
    "c:call('NAME.set', 'client', client)",
    "assert(c:query('NAME.get', 'colour') == 'teal')",
  },
  leaderboard = {
    "assert(c:call('NAME.submit', 'chess', 'ada', 1800))",
    "c:call('NAME.submit', 'chess', 'bob', 500 * client)",
    "assert(c:query('NAME.rank', 'chess', 'ada') == 1)",
  },
  lock = {
    "local lease = assert(c:call('NAME.acquire', 'door', 'ada', { ttl = '10m' }))",
    "c:call('NAME.acquire', 'door', 'client ' .. client)",
    "assert(c:query('NAME.holder', 'door').token == lease.token)",
  },
  orders = {
    "local id = assert(c:call('NAME.place', 'ada', 'lamp', 2, 19.5))",
    "c:call('NAME.place', 'bob', 'chair', 1, 30)",
    "assert(c:query('NAME.get', id).customer == 'ada')",
  },
  poll = {
    "assert(c:call('NAME.vote', 'tea'))",
    "c:call('NAME.vote', 'coffee')",
    "assert(c:query('NAME.result', 'tea').votes == 1)",
  },
  quest = {
    "assert(c:call('NAME.join', 'ada'))",
    "c:call('NAME.join', 'hero ' .. client)",
    "assert(c:query('NAME.hero', 'ada').weapon.name == 'stick')",
  },
  queue = {
    "local id = assert(c:call('NAME.push', 'mail', 'first'))",
    "c:call('NAME.push', 'mail', 'more')",
    "assert(c:call('NAME.pull', 'mail').id == id)",
  },
  rate_limiter = {
    "assert(c:call('NAME.take', 'ada', { cost = 10, rate = 0.001 }))",
    "c:call('NAME.take', 'ada', { rate = 0.001 })",
    "assert(c:query('NAME.level', 'ada', { rate = 0.001 }) < 1)",
  },
  scheduler = {
    "local id = assert(c:call('NAME.submit', 'acme', 'make', 9))",
    "c:call('NAME.submit', 'tenant ' .. client, 'make')",
    "assert(c:query('NAME.jobs', 'acme')[1].id == id)",
  },
  session_store = {
    "local id = assert(c:call('NAME.open', 'ada'))",
    "c:call('NAME.open', 'bob')",
    "assert(c:call('NAME.use', id).user == 'ada')",
  },
  tictactoe = {
    "local id = assert(c:call('NAME.start', 'ada', 'bob'))\nassert(c:call('NAME.move', id, 'ada', 5))",
    "c:call('NAME.start', 'ann', 'client ' .. client)",
    "assert(c:query('NAME.game', id).board[5] == 'x')",
  },
}

local from = { names = {} }
for name in pairs(scenarios) do from.names[#from.names + 1] = name end
table.sort(from.names)

-- Puts NAME where a text names the service `old`: its files, and its commands, topics and maps, as in old.get.
local function rename(text, old)
  return (text:gsub('examples/spec/', ''):gsub('examples/' .. old, old):gsub('%f[%w_]' .. old .. '%.(%l)', 'NAME.%1')
    :gsub('%f[%w_]' .. old .. '_spec', 'NAME_spec'))
end

-- Returns the text of a service's module, that of its spec, and the three parts of its scenario; nil if there is no such service.
function from.texts(old)
  if not scenarios[old] then return nil end
  local module, spec = pages.file('examples/' .. old .. '.lua'), pages.file('examples/spec/' .. old .. '_spec.lua')
  module = module:gsub('%-%-[^\n]*', function(comment) return rename(comment, old) end) -- the module's own local keeps its name
    :gsub("name = '" .. old .. "', version = %d+", "name = 'NAME', version = 1")
  spec = rename(spec, old):gsub("describe%('" .. old, "describe('NAME"):gsub('{ ' .. old .. ' = {', '{ NAME = {')
  return module, spec, scenarios[old]
end

return from
