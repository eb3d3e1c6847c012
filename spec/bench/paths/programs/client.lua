-- client.lua: writes or reads one value, with the client for plain Lua or with lua-redis.
--
--   luajit client.lua tidelock|redis PORT write|read text|bytes|rows FILE
package.path = 'spec/bench/paths/?.lua;src/package/client/?.lua;lua/?.lua;' .. package.path
local expect, json, turns = require 'expect', require 'cjson', require 'programs.turns'

local system, port, operation, kind, file = unpack(arg)
local content = assert(io.open(file)):read '*a'
local value = kind == 'rows' and json.decode(content) or content

local write, read
if system == 'tidelock' then
  local db = assert(require 'tidelock.client'.new('127.0.0.1:' .. port, { timeout = 60000 }))
  function write() expect(nil, select(2, db:call('paths.set', 'key', value))) end
  function read() return assert(db:query('paths.get', 'key')) end
else
  local db = require 'redis'.connect('127.0.0.1', tonumber(port))
  function write() db:set('key', kind == 'rows' and json.encode(value) or value) end
  function read() return kind == 'rows' and json.decode(db:get 'key') or db:get 'key' end
end

if operation == 'write' then
  turns(write, function() expect(value, read()) end)
else
  write()
  turns(read, function(result) expect(value, result) end)
end
