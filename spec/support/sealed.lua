-- spec/support/sealed.lua: waits until an idle cluster has sealed its last write, after which its log stops growing.
--
-- A seal is an entry that follows a write at a timing-dependent moment. Scripts for `tidelock run` load this file with dofile;
-- specs call P:sealed.

--- Takes a client of each running node, and returns the index that all of them have applied.
---@param ... table
---@return integer
return function(...)
  local clients = { ... }
  local deadline = clients[1].now() + 60000
  repeat
    local last, applied = nil, math.huge
    for _, client in ipairs(clients) do
      local status = client:status() or {}
      if status.role == 'leader' and not status.agreed.sealing then last = status.last end
      applied = math.min(applied, status.applied or 0)
    end
    if applied == last then return applied end
    clients[1].sleep(5)
  until clients[1].now() > deadline
  error 'the log was not sealed in time'
end
