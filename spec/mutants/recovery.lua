-- Waits that outlast their cause. No write is lost, but a healthy majority serves none for a long time.
-- README.md in this folder describes the rows.
return {
  { name = 'ignore_snapshots_after_space_returns', fault = 'A follower ignores offers of a snapshot for as long as its disk was full.',
    file = 'replica/snapshot/receive.c', find = 'if (fits && receive->lacks_space) {', replace = 'if (false) {',
    seed = 89, workload = 'recovery' },
  { name = 'full_leader_retries_after_a_minute', fault = 'A full leader whose handover has failed refuses commands for a minute.',
    file = 'replica/members/give_way.c',
    find = 'is_full ? full_pause_ms(replica) : HAND_OVER_MS', replace = 'is_full && false ? full_pause_ms(replica) : HAND_OVER_MS',
    seed = 172, workload = 'recovery' },
  { name = 'transfer_to_a_replaying_node', fault = 'A node with a higher priority gets the leadership while it replays its log.',
    file = 'replica/shared/health.c', find = 'return peer->health.far_behind ||', replace = 'return',
    spec = 'sim/replica_replay', case = 'by priority once it has applied it' },
  { name = 'lead_while_replaying', fault = 'A node that has won an election during its replay keeps the leadership.',
    file = 'replica/state/catching_up.c', find = 'now->is_far_behind = elapsed_ms', replace = 'now->is_far_behind = false && elapsed_ms',
    seed = 91, workload = 'recovery' },
  { name = 'campaign_while_replaying', fault = 'A node that replays its log campaigns as early as the others.',
    file = 'raft/election.c', find = 'const bool yields = raft->role', replace = 'const bool yields = false && raft->role',
    spec = 'sim/replica_replay', case = 'lets another voter campaign first' },
}
