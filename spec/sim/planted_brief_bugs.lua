-- sim/planted_brief_bugs.lua: the planted bugs of commands that the node's loop begins, and what finds each. See sim/planted_bugs.lua.
return {
  { 'command_left_to_the_thread_keeps_its_changes',
    'a command that is too long for the loop leaves rows behind before it runs again', 'seed 2' },
  { 'lent_budget_shows', 'a command that is too long for the loop fails there, and not on other nodes', 'seed 1' },
  { 'thread_repeats_what_the_loop_has_done', 'the entries that the loop has applied are applied again with the rest of their job', 'seed 2' },
}
