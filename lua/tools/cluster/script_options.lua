-- tools/cluster/script_options.lua: the options with which the running script was started: --mode, --seed and --nodes, and how to start it
-- again.
--
-- cli/run.lua fills this table; in the command line itself and in `tidelock dev` it is empty. A script on virtual time gets another table, from
-- lua/tools/cluster/prelude.lua.
return {}
