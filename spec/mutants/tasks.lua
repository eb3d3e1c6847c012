-- Tasks and flows keep their promises about keys, tries, results and definite errors.
-- README.md in this folder describes the rows.
local SIMULATED = 'keep their promises under faults'

return {
  { name = 'expired_lease_stays_definite', fault = 'An attempt whose worker fell silent counts as having had no effect.',
    file = 'script/work/workers.lua', find = "its lease', definite = false", replace = "its lease', definite = true",
    spec = 'sim/tasks', case = SIMULATED },
  { name = 'second_result_counts', fault = 'A repeated report replaces the result of a task that waits for its done.',
    file = 'script/work/tasks.lua', find = '~= key or row[RESULT] then', replace = '~= key then',
    spec = 'sim/tasks', case = SIMULATED },
  { name = 'one_try_too_many', fault = 'A task gets one attempt more than its tries.',
    file = 'script/work/tasks.lua', find = 'used >= task.tries', replace = 'used > task.tries',
    spec = 'sim/tasks', case = SIMULATED },
  { name = 'backoff_never_ends', fault = 'A task never becomes ready after its second backoff.',
    file = 'script/work/tasks.lua', find = "'wake', name, id, row[ATTEMPTS])", replace = "'wake', name, id, 1)",
    spec = 'sim/tasks', case = SIMULATED },
  { name = 'flows_share_their_keys', fault = 'The tasks of different flows have one idempotency key.',
    file = 'script/work/replay.lua', find = 'format(row.key, position, name)', replace = 'format(row.name, position, name)',
    spec = 'sim/tasks', case = SIMULATED },
}
