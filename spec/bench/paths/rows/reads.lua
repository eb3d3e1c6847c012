-- reads.lua: the CPU time of a node for a linearizable read: of all items beside SQLite, and of one item beside Redis.
local exchange, expect, server_side = require 'exchange', require 'expect', require 'server_side'
local json, thousands = require 'tidelock.json', require 'report'.thousands

local PRICE_LIMIT = 9 -- about one item in a thousand costs less
local KEYS = 100 -- point reads go through so many

---@param inputs paths.inputs
---@return paths.row[]
return function(inputs)
  local fields = inputs.fields

  ---@param method string
  ---@param query string
  ---@param sql string returns the same result, as JSON
  ---@param result_of fun(items: table[]): any
  ---@param goal number?
  ---@return paths.row
  local function scan(method, query, sql, result_of, goal)
    local function start(s)
      local node, items = s:filled_node(), inputs.list(inputs.items)
      local result = result_of(items)
      return server_side(node, function() expect(result, node.client:query(query, PRICE_LIMIT)) end),
        s:program(s.PYTHON, 'scan.py', s:file('scan.json', { items = items, sql = sql, result = result }))
    end
    return { work = ('%s over %s rows'):format(method, thousands(inputs.items)), peer = 'SQLite', goal = goal, start = start }
  end

  local function total_stock(items)
    local sum = 0
    for _, item in ipairs(items) do sum = sum + item[fields.stock] end
    return sum
  end

  local function cheap(items)
    local found = {}
    for _, item in ipairs(items) do
      if item[fields.price] < PRICE_LIMIT then table.insert(found, item) end
    end
    return found
  end

  ---@param protocol string
  ---@param reader fun(s: paths.setup, node: paths.node): fun(key: integer): table
  ---@param goal number?
  ---@return paths.row
  local function point(protocol, reader, goal)
    local function start(s)
      local node, redis, keys = s:filled_node(), s:redis(), {}
      for i = 1, KEYS do
        keys[i] = inputs.number(i, inputs.items) + 1
        expect('OK\n', redis:cli(("set %d '%s'"):format(keys[i], json.encode(inputs.item(keys[i])))))
      end
      local function side(server, read)
        return server_side(server, function(number)
          local key = keys[number % KEYS + 1]
          expect(inputs.item(key), read(key))
        end)
      end
      local socket = s:connect(redis)
      return side(node, reader(s, node)), side(redis, function(key) return json.decode(exchange.redis(socket, 'GET', tostring(key))) end)
    end
    return { work = 'a point read over ' .. protocol, peer = "Redis's GET", goal = goal, start = start }
  end

  local object = ("json_object('$name', $name, '$city', $city, '$price', $price, '$stock', $stock)"):gsub('%$(%l+)', fields)
  return {
    scan('`map:sum` of a field', 'paths.sum', ('select json(sum(%s)) from items'):format(fields.stock), total_stock, 3),
    scan('`where`', 'paths.cheap', ('select json_group_array(%s) from items where %s < %d'):format(object, fields.price, PRICE_LIMIT), cheap),
    point('HTTP', function(s, node)
      local socket = s:connect(node)
      return function(key) return json.decode(exchange.http(socket, 'POST /v1/paths/item', ('[%d]'):format(key))) end
    end, 5),
    point('RPC', function(_, node)
      return function(key) return node.client:query('paths.item', key) end
    end),
  }
end
