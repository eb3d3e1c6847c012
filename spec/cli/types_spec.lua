-- tidelock types: the types of a service for editors, which its rows declare.
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'
local dir
local shell = require 'spec.support.sh'

local function sh(command) return shell(command .. ' 2>&1') end

local function write(name, text)
  local file = assert(io.open(dir .. '/' .. name, 'w'))
  file:write(text)
  file:close()
  return dir .. '/' .. name
end

local function read(name)
  local file = assert(io.open(dir .. '/' .. name))
  local text = file:read '*a'
  file:close()
  return text
end

setup(function() dir = select(2, sh 'mktemp -d'):gsub('%s', '') end)
teardown(function() sh('rm -rf ' .. dir) end)

describe('tidelock types', function()
  it('writes a class for each row, each map inside it, and ctx', function()
    local path = write('shop.lua', "return { name = 'shop', version = 1, commands = {}, state = { seen = 'map', sums = { row = ':number' }, "
      .. "orders = { row = 'item:text(1..80) [note] at.zip:int(1..) lines[].sku free:map[] tags[](..1) ...' } } }")
    assert.same({ 0, dir .. '/shop_types.lua\n' }, { sh(BIN .. ' types ' .. path) })
    local text = read 'shop_types.lua'
    for _, part in ipairs { [[
---@class shop.orders.row.at
---@field zip integer at least 1

---@class shop.orders.row.lines
---@field sku string

---@class shop.orders.row
---@field at shop.orders.row.at
---@field free (table<string, tidelock.value>)[]
---@field item string from 1 to 80 bytes
---@field lines shop.orders.row.lines[]
---@field note? string
---@field tags string[] at most 1 element
---@field [string] tidelock.value

---@class shop.orders: tidelock.map
---@field get fun(self: shop.orders, key: tidelock.key): shop.orders.row?
]], '---@field get fun(self: shop.sums, key: tidelock.key): number?\n', [[
---@class shop.db
---@field orders shop.orders
---@field seen tidelock.map
---@field sums shop.sums
]], '---@class shop.ctx: tidelock.ctx\n---@field db shop.db\n' } do assert.truthy(text:find(part, 1, true), text) end
    assert.truthy(loadstring(text))
  end)

  it('writes its own file anew, and leaves others alone', function()
    local path = write('a.lua', "return { name = 'a', version = 1, commands = {}, state = { x = 'map' } }")
    assert.equal(0, (sh(BIN .. ' types ' .. path)))
    write('a.lua', "return { name = 'a', version = 1, commands = {}, state = { y = 'map' } }")
    assert.equal(0, (sh(BIN .. ' types ' .. path)))
    assert.truthy(read 'a_types.lua':find('@field y', 1, true))
    write('a_types.lua', 'mine')
    local status, said = sh(BIN .. ' types ' .. path)
    assert.equal(1, status)
    assert.truthy(said:find('a_types.lua: there is such a file already', 1, true), said)
    assert.equal('mine', read 'a_types.lua')
  end)

  it('says what is no service', function()
    assert.equal(2, (sh(BIN .. ' types')))
    local status, said = sh(BIN .. ' types ' .. write('f.lua',
      'return { name = "f", version = 1, write = function() end, read = function() end }'))
    assert.equal(1, status, said)
    assert.equal(1, (sh(BIN .. ' types ' .. dir .. '/none.lua')))
  end)
end)
