-- A node that will not take over says so, but only to a leader that can read it (replica/members/leadership_transfer.c).
-- Needs: 0.11.0
local P = require 'spec.support.processes'

-- Runs a node with a copy of its data, on a small volume that is nearly full as soon as there is a file `fill`.
local ON_SMALL_VOLUME = [[exec unshare -rm sh -c 'mkdir DIR/small && mount -t tmpfs -o size=150m none DIR/small &&
  cp -a DIR/n1/. DIR/small && { (while test -d DIR && ! test -e DIR/fill; do sleep 0.1; done
  test -d DIR && fallocate -l $(($(df --output=avail -k DIR/small | tail -1) - 8192))K DIR/small/fill && touch DIR/filled) > /dev/null 2>&1 &
  exec BIN "$@"; }' sh "$@"]]

local p
before_each(function() p = P.new(3) end)
after_each(function() p:close() end)

-- Node 1 leads, becomes full, and hands over. Returns the refusal of a transfer back to it.
local function transfer_to_full_node(full_binary, other_binary)
  p.binary = P.released '0.11.0' -- the cluster then keeps its runtime while one of its nodes stays
  for id = 1, 3 do p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. p.line) end
  p:ready()
  for id = 1, 3 do p:stop(id) end
  p.binary = other_binary
  for id = 2, 3 do p:start(id, 'n' .. id) end
  p.binary = p:write('small.sh', (ON_SMALL_VOLUME:gsub('%u%u%u', { DIR = p.dir, BIN = full_binary })))
  P.sh('chmod +x ' .. p.binary)
  p.as_typed = full_binary ~= P.BIN
  p:start(1, 'small')
  p.binary, p.as_typed = P.BIN, nil
  p:ready()
  for _, id in ipairs { 2, 1 } do p:transfer(id) end
  p:write('fill', '')
  p:wait('the volume is filled', function() return P.sh('test -e ' .. p:path 'filled') == 0 end)
  -- A leader notices a full disk only when it writes. A new term makes it write, whereas a command would leave its log behind.
  p:transfer(2)
  p:run 'transfer 1'
  p:wait('another node leads', function() return select(2, p:run 'status --json'):find '"summary":{"leader":[23]' end)
  local said = p:says('transfer 1', 6)
  for _, name in ipairs { 'small', 'n2', 'n3' } do assert.not_matches('cannot be read', p:read(name .. '.log')) end
  return said
end

describe('a transfer to a full node #0.11.0', function()
  local function case(title, body)
    it(title, function()
      if P.sh 'unshare -rm true 2> /dev/null' ~= 0 then return pending 'no volume may be made here' end
      body(P.BIN, P.released '0.11.0')
    end)
  end

  case('is declined', function(new) assert.matches('because it is full', transfer_to_full_node(new, new)) end)

  case('times out if the leader is of the previous release', function(new, old)
    assert.matches('within an election time%-out', transfer_to_full_node(new, old))
  end)

  case('times out if that node is of the previous release', function(new, old)
    assert.matches('within an election time%-out', transfer_to_full_node(old, new))
  end)
end)
