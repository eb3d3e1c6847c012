-- A report: sorts 10,000 records by score, then by name, and returns the first ten.

---@param seed integer
---@return string
return function(seed)
  local function random(n)
    seed = seed * 16807 % 2147483647
    return seed % n + 1
  end

  local players = {}
  for id = 1, 10000 do
    players[#players + 1] = { id = id, name = 'player' .. random(1000000), score = random(5000) }
  end

  table.sort(players, function(a, b)
    if a.score ~= b.score then return a.score > b.score end
    return a.name < b.name
  end)

  local top = {}
  for rank = 1, 10 do top[rank] = players[rank].name end
  return table.concat(top, ' ')
end
