-- deploy.lua: a new version migrates its rows under load, and no node restarts.
--
--   tidelock demo deploy        (or: tidelock run examples/demos/deploy.lua)
local c = require 'tidelock.cluster' { title = 'A deploy under load', nodes = 3, machines = { kv = 'examples/kv.lua' } }
c:guard()
c:show('kv.count')
c:show { 'kv.list', 'colour', label = 'stored row', text = function(rows)
  if not rows[1] then return nil end
  local key, stored = unpack(rows[1])
  if type(stored) ~= 'table' then return { key = key, value = stored, revision = 'none' } end
  return { key = key, value = stored.value, revision = stored.revision }
end }
assert(c:call('kv.set', 'colour', 'teal'))

-- Three clients write new keys throughout. Version 6 returns nothing for a write, and version 7 returns a revision.
local written, by_old, by_new, failed, done, clients = {}, 0, 0, 0, false, {}
for i = 1, 3 do
  clients[i] = c:go(function()
    local n = 0
    while not done do
      n = n + 1
      local key = i .. '-' .. n
      local answer = c:call('kv.set', key, n)
      if answer then written[key] = n else failed = failed + 1 end
      if answer == true then by_old = by_old + 1 elseif answer then by_new = by_new + 1 end
      c:sleep(10)
    end
  end)
end
c:step('Version 6 of the service stores plain values, and three clients write', nil, { focus = 'logs replicas' })
c:wait('writes to version 6', 60000, function() return by_old >= 300 end)

c:prompt('Next, version 7 stores a revision with each value')
c:display { file = 'examples/kv_v2.lua', block = 'in rows:pairs(ctx.all, { limit = 1000 })', mark = 'cells:put' }
c:step('Its migrate converts the stored rows', nil, { focus = 'code replicas' })

c:prompt('Next, we deploy it while the clients write')
c:step('The code goes through the log, so every node switches at the same entry', function()
  assert(c:deploy('kv=examples/kv_v2.lua'))
  local cell = assert(c:query('kv.cell', 'colour'))
  c:note('The migration is complete: colour is %s, at revision %d', cell.value, cell.revision)
  c:wait('writes to version 7', 60000, function() return by_new >= 300 end)
end, { focus = 'logs replicas' })
done = true
for _, client in ipairs(clients) do client:wait() end

c:prompt('Next, we use the new compare-and-set, which takes a revision')
c:step('Two clients try to replace revision 1 of colour', function()
  c:note('The first gets revision %d', assert(c:call('kv.cas', 'colour', 1, 'blue')))
  local ok, err = c:call('kv.cas', 'colour', 1, 'red')
  assert(not ok and err.code == 'CONFLICT', 'an outdated revision was accepted')
  c:note('The second is refused with %s', err.code)
end, { focus = 'logs replicas' })
c:wait_equal()

local rows, found = assert(c:query('kv.list', '', 1e6)), {}
for _, row in ipairs(rows) do found[row[1]] = row[2].value end
for key, n in pairs(written) do assert(found[key] == n, key .. ' is lost') end
local unanswered = #rows - 1 - by_old - by_new
local others = unanswered > 0 and (', and %d whose answer was lost'):format(unanswered) or ''
c:step(('Verdict: all %d rows have the new format: colour, %d writes to version 6, %d to version 7%s'):format(#rows, by_old, by_new, others),
  nil, { focus = 'logs replicas' })
c:note('Apart from that CONFLICT, %d calls failed', failed)
