-- tools/cluster/script_options.lua: the options with which the running script was started: --mode, --seed and --nodes, and how to start it
-- again.
--
-- cli/run.lua fills this table. `tidelock dev` sets only `audience` and `on_control` (tools/cluster/presenter.lua). A script on virtual time
-- gets another table, from lua/tools/cluster/prelude.lua.
return {}
