-- /etc/tidelock/node.lua: how `systemctl start tidelock` starts the node of this machine. man tidelock-production shows the steps.
--
-- Each key is an option of `tidelock start`, with _ in place of -. Remove the -- before it, and write your own value.
return {
  data = '/var/lib/tidelock',

  -- id = 1,                               -- another number on each machine
  -- listen = '0.0.0.0:7301',              -- all addresses of this machine
  -- advertise = 'db1.example:7301',       -- where the others find this node; needed with join, if listen is 0.0.0.0
  -- key = '/etc/tidelock/cluster.key',    -- the same file on all machines: tidelock key new

  -- The same on all machines. Once they run, found the cluster with tidelock init:
  -- cluster = '1=db1.example:7301,2=db2.example:7301,3=db3.example:7301',
  -- machine = { '/usr/share/tidelock/examples/kv.lua' },

  -- In place of cluster and machine, for a node that joins a running cluster (tidelock members add):
  -- join = 'db1.example:7301,db2.example:7301,db3.example:7301',
}
