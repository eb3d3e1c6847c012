-- tools/cluster/script_options.lua: the options with which the running script was started: --mode, --seed and --nodes, and how to start it
-- again.
--
-- cli/run.lua fills this table. `tidelock dev` sets only `audience`, `on_control` (tools/cluster/presenter.lua) and `data`, a directory
-- that keeps the nodes' data. A script on virtual time
-- gets another table, from lua/tools/cluster/prelude.lua.
return {}
