-- A pause for memory loses no entry and no answer, and it ends.
-- README.md in this folder describes the rows.
return {
  { name = 'job_behind_a_cut_is_applied', fault = 'A job runs although the one before it was cut, if a view was released between them.',
    file = 'replica/jobs.c', find = 'job->results.lacks_room || machine_applied(machine) < job->follows',
    replace = 'job->results.lacks_room || machine == NULL',
    spec = 'sim/replica_pause', case = 'is given again with the jobs behind it' },
  { name = 'cut_entries_count_as_lost', fault = 'The commands of a cut job fail as on a parked node, although they are applied later.',
    file = 'replica/state/apply.c', find = 'job->status.parked_at == 0 ? job->applied : applier->next - 1', replace = 'applier->next - 1',
    spec = 'sim/replica_pause', case = 'is given again with the jobs behind it' },
  { name = 'cut_job_is_repeated_at_once', fault = 'A paused node gives its entries to the machine again and again.',
    file = 'replica/state/apply.c', find = '&& pause_allows_entries(replica)', replace = '',
    spec = 'sim/replica_pause', case = 'is not given again before a view is released' },
  { name = 'entries_ignore_the_room', fault = 'The machine is not told its room, so views may hold any amount of memory.',
    file = 'replica/state/apply.c', find = 'job->results.room = snapshot_view_room(replica);', replace = '',
    seed = 18 },
  { name = 'pause_waits_for_a_diverged_peer', fault = 'A pause does not recall the view that a comparison with a peer holds.',
    file = 'replica/state/pause.c', find = 'diverge_recall(replica);', replace = '',
    spec = 'sim/replica_pause', case = 'recalls a comparison with a diverged peer' },
  { name = 'entries_wait_for_long_queries', fault = 'Long queries are not interrupted, so writes wait until they have ended.',
    file = 'replica/state/pause.c', find = 'long_query_recall(replica);', replace = '',
    spec = 'sim/replica_pause', case = 'delays no write, and says why it has timed out' },
}
