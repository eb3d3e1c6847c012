-- loop.lua: runs one loop in plain LuaJIT.
--
--   luajit -joff loop.lua SEED NAME RESULT
package.path = 'spec/bench/paths/?.lua;' .. package.path
local expect, turns = require 'expect', require 'programs.turns'

local inputs = require 'service.inputs'(tonumber(arg[1]))
local loops = require 'service.loops'(inputs)
turns(loops[arg[2]], function(result) expect(tonumber(arg[3]), result) end)
