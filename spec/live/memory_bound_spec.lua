-- A node's memory keeps to the bounds of `tidelock help limits`, in the workloads of `make bench-memory`.
local P = require 'spec.support.processes'

-- Each workload has so many rows that a node which keeps freed blocks for their own size would break the bound.
local CASES = {
  { 'after all rows have grown', 'grow', 60000 },
  { 'after deploys have rewritten all rows', 'deploys', 60000 },
  { 'after most rows were deleted', 'thin', 200000 },
  { 'after commands with strings of many sizes', 'strings', 80000 },
  { 'after large commands', 'large_commands', 200000 },
  { 'after large long queries', 'large_queries', 200000 },
  { 'while writes and long queries never pause, and rows grow', 'busy_grow', 100000 },
  { 'while writes and long queries never pause, and rows are deleted', 'busy_thin', 300000 },
  { 'while pipelined commands rewrite a full state during snapshots', 'rewrite_95_512m' },
  { 'and never pauses for a snapshot of a state with headroom', 'alone_39_512m' },
}

describe('a node stays within the bound of the manual', function()
  for _, case in ipairs(CASES) do
    local title, workload, rows = unpack(case)
    it(title, function()
      if P.BIN:find 'asan' then return pending 'a sanitizer replaces the allocator' end
      local settings = ("ONLY='^%s$' ROWS=%s REDIS=0 SETTLE=0 WAIT_MS=0"):format(workload, rows or '')
      local status, said = P.sh(('%s %s run spec/bench/memory.lua 2>&1'):format(settings, P.BIN))
      assert.equal(0, status, said)
    end)
  end
end)
