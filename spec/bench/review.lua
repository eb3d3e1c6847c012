-- Measures what the review of a deploy costs other clients, and how it grows with the constants.
--   luajit spec/bench/review.lua BINARY
local P = require 'spec.support.processes'

local SERVICE = [[
local Hero, CELLS, TEA = {}, {}, { price = VERSION }
Hero.__index = Hero
function Hero.power() return VERSION end
for i = 1, COUNT do CELLS[i] = { number = i, board = CELLS } end
local M = { name = 'mCOUNT', version = VERSION, state = { heroes = 'map' }, constants = { Hero = Hero, CELLS = CELLS, TEA = TEA },
  commands = {} }
function M.commands.fill(ctx, from) for id = from, from + 499 do ctx.db.heroes:put(id, setmetatable({ xp = id, drink = TEA }, Hero)) end end
return M]]
local CONNECT = "local sys, client = require 'tidelock.sys', require 'tidelock.client'.new(os.getenv 'TIDELOCK_TO') "
local FILL = "for from = 1, 1e6, 500 do assert(not select(2, client:call('m1.fill', from))) end"
local DEPLOY = [[
local began, longest = sys.now(), 0
os.execute(('(%s deploy %s --yes; echo $? > %s.done) > /dev/null 2>&1 &'):format(arg[1], arg[2], arg[2]))
repeat
  local sent = sys.now()
  assert(client:query 'tidelock.limits')
  longest = math.max(longest, sys.now() - sent)
  sys.sleep(0.001)
  local done = io.open(arg[2] .. '.done')
  local status = done and done:read '*n'
  assert(not status or status == 0, 'the deploy has failed')
until status
print(('%.0f ms; longest wait of another client: %.1f ms'):format((sys.now() - began) * 1000, longest * 1000))]]

local p = P.new(1)
p.binary = assert(arg[1], 'name a binary of tidelock')

local function write_service(count, version)
  return p:write(('m%d_%d.lua'):format(count, version), (SERVICE:gsub('%u+', { COUNT = count, VERSION = version })))
end

local function measure(title, count)
  for version = 2, 4 do
    io.write(title, ': ', p:says(('run %s %s %s'):format(p:write('deploy.lua', CONNECT .. DEPLOY), p.binary, write_service(count, version)), 0))
  end
end

local ok, why = pcall(function()
  p:start(1, 'node', ('--cluster %s --machine %s'):format(p.line, write_service(1, 1)))
  p:says('status --wait', 0)
  for _, count in ipairs { 400, 4000 } do
    p:says('deploy --yes ' .. write_service(count, 1), 0)
    measure(count .. ' constants', count)
  end
  p:says('run ' .. p:write('fill.lua', CONNECT .. FILL), 0)
  measure('a million rows', 1)
end)
p:close()
assert(ok, why)
