-- String work: writes 2,000 log lines, parses them, counts their words, and computes a checksum of their slugs.

local words = { 'Order', 'payment', 'failed', 'Shipped', 'to', 'customer', 'the', 'retry', 'Invoice', 'warehouse', 'of', 'refund' }

---@param seed integer
---@return string
return function(seed)
  local function random(n)
    seed = seed * 16807 % 2147483647
    return seed % n + 1
  end

  local lines = {}
  for i = 1, 2000 do
    local message = words[random(#words)]
    for _ = 1, 5 do message = message .. ' ' .. words[random(#words)] end
    lines[i] = string.format('%05d user=%s  %s ', i, 'u' .. random(500), message)
  end
  local log = table.concat(lines, '\n')

  local counts, checksum = {}, 0
  for line in log:gmatch('[^\n]+') do
    local id, user, message = line:match('^(%d+) user=(%w+)%s+(.-)%s*$')
    message = message:lower()
    for word in message:gmatch('%a+') do counts[word] = (counts[word] or 0) + 1 end
    local slug = user:upper() .. '/' .. tonumber(id) .. '/' .. message:gsub('%s+', '-'):sub(1, 24)
    for i = 1, #slug do checksum = (checksum * 31 + slug:byte(i)) % 1000000007 end
  end

  local report = {}
  for word, count in pairs(counts) do report[#report + 1] = word .. '=' .. count end
  table.sort(report)
  return checksum .. ' ' .. table.concat(report, ',')
end
