-- `make exhaustive`: tidelock sim --exhaustive 4 on the services with a mistake of order, on their mended twins, and on the examples.
--
--   luajit spec/bench/exhaustive.lua BINARY [bugs] [seeds] [examples]     default: all three; seeds: what the 100 default seeds find
local order_bugs = require 'spec.support.order_bugs'

local BIN, parts, wrong = arg[1], {}, 0
for i = 2, #arg do parts[arg[i]] = true end
if not arg[2] then parts = { bugs = true, seeds = true, examples = true } end

local function sh(command)
  local pipe = assert(io.popen(command .. '; echo "#!$?"'))
  local text, status = pipe:read '*a':match '^(.*)#!(%d+)\n$'
  pipe:close()
  return tonumber(status), text
end

local function sim(words) return sh(('timeout 700 %s sim %s 2>&1'):format(BIN, words)) end

-- Runs a search, which must end with this exit code and say this. -> its figures
local function search(words, code, wanted)
  local status, said = sim(words .. ' --exhaustive 4' .. (code == 0 and ' --max-seconds 600' or ''))
  if status == code and said:find(wanted) then return said:match '%(([%d,]+ states, [%d.]+ s)%)', said end
  wrong = wrong + 1
  return ('WRONG, exit %d:\n%s'):format(status, said), said
end

local dir, by_seeds = select(2, sh 'mktemp -d'):gsub('%s', ''), 0
for _, row in ipairs((parts.bugs or parts.seeds) and order_bugs.rows or {}) do
  local path, line = order_bugs.write(dir, row), ('%-10s'):format(row[1])
  if parts.seeds then
    local seed = select(2, sim(path)):match '%f[^%z\n]seed (%d+), [^\n]* ms: '
    by_seeds, line = by_seeds + (seed and 1 or 0), line .. (' %-9s'):format(seed and 'seed ' .. seed or 'no seed')
  end
  if parts.bugs then
    local words, script = path .. ' ' .. (row[4] or ''), path:gsub('lua$', 'order.lua')
    local found, said = search(words, 1, 'An order of %d+ steps? fails')
    local repeats = sim(script) == 1
    order_bugs.write(dir, row, true)
    if not repeats or sim(script) ~= 0 then wrong, found = wrong + 1, found .. ' WRONG: its script' end
    line = ('%s %s steps: %-26s mended: %s'):format(line, said:match 'order of (%d+) step' or '?', found, (search(words, 0, 'none exists')))
  end
  print(line)
end
if parts.seeds then print(('100 seeds find %d of %d'):format(by_seeds, #order_bugs.rows)) end
for path in (parts.examples and select(2, sh 'ls examples/*.lua | grep -v policy_') or ''):gmatch '%S+' do
  print(('%-28s %s'):format(path, (search(path, 0, 'none exists'))))
end
sh('rm -rf ' .. dir)
os.exit(wrong == 0 and 0 or 1)
