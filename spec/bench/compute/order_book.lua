-- An order book: matches 10,000 limit orders by price, then by time. Each side is a binary heap.

---@alias Order { id: integer, price: integer, quantity: integer }
---@alias Priority fun(a: Order, b: Order): boolean

---@param heap Order[]
---@param order Order
---@param before Priority
local function push(heap, order, before)
  heap[#heap + 1] = order
  local i = #heap
  while i > 1 do
    local parent = math.floor(i / 2)
    if not before(heap[i], heap[parent]) then break end
    heap[i], heap[parent] = heap[parent], heap[i]
    i = parent
  end
end

---@param heap Order[]
---@param before Priority
local function pop(heap, before)
  heap[1] = heap[#heap]
  table.remove(heap)
  local i = 1
  while 2 * i <= #heap do
    local child = 2 * i
    if child < #heap and before(heap[child + 1], heap[child]) then child = child + 1 end
    if not before(heap[child], heap[i]) then break end
    heap[i], heap[child] = heap[child], heap[i]
    i = child
  end
end

---@type Priority
local function higher(a, b) return a.price > b.price or (a.price == b.price and a.id < b.id) end

---@type Priority
local function lower(a, b) return a.price < b.price or (a.price == b.price and a.id < b.id) end

---@param seed integer
---@return string
return function(seed)
  local function random(n)
    seed = seed * 16807 % 2147483647
    return seed % n + 1
  end

  local bids, asks, trades = {}, {}, {}
  for id = 1, 10000 do
    local order = { id = id, price = 950 + random(100), quantity = random(100) }
    if random(2) == 1 then push(bids, order, higher) else push(asks, order, lower) end
    while #bids > 0 and #asks > 0 and bids[1].price >= asks[1].price do
      local bid, ask = bids[1], asks[1]
      local quantity = math.min(bid.quantity, ask.quantity)
      table.insert(trades, { buyer = bid.id, seller = ask.id, price = ask.price, quantity = quantity })
      bid.quantity, ask.quantity = bid.quantity - quantity, ask.quantity - quantity
      if bid.quantity == 0 then pop(bids, higher) end
      if ask.quantity == 0 then pop(asks, lower) end
    end
  end

  local turnover = 0
  for _, trade in ipairs(trades) do turnover = turnover + trade.price * trade.quantity end
  return string.format('%d trades, turnover %d, %d bids, %d asks', #trades, turnover, #bids, #asks)
end
