# Alerts for Prometheus on a cluster of tidelock nodes. `tidelock help monitoring` explains the metrics.
#
#   rule_files: [alerts.yml]
#   scrape_configs:
#     - job_name: tidelock
#       static_configs: [{ targets: ['10.0.0.1:7301', '10.0.0.2:7301', '10.0.0.3:7301'] }]
#       scheme: https                                           # this and the rest: for a cluster with a key
#       tls_config: { ca_file: cluster.crt }                    # tidelock key cert cluster.key > cluster.crt
#       authorization: { credentials_file: prometheus.token }   # tidelock token add prometheus --role read > prometheus.token
groups:
  - name: tidelock
    rules:
      - alert: TidelockNodeDown
        expr: up{job="tidelock"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} does not answer'
          description: 'If a majority is up, the cluster goes on. `tidelock status` says who is missing, and what to do.'

      - alert: TidelockNoLeader
        expr: (max by (job) (tidelock_is_leader) or 0 * max by (job) (up{job="tidelock"})) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: 'no node leads: writes wait'
          description: 'A majority is down or cut off, or cannot agree. `tidelock status` says who is missing.'

      - alert: TidelockNodeWithoutLeader
        expr: tidelock_has_leader == 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} knows no leader'
          description: 'If others do, it is cut off from them.'

      - alert: TidelockManyLeaderChanges
        expr: max by (job) (increase(tidelock_leader_changes_total[10m])) > 3
        labels: { severity: warning }
        annotations:
          summary: 'leaders changed {{ $value | printf "%.0f" }} times in 10 minutes'
          description: 'Look for slow disks, lost packets, or machines without enough CPU.'

      - alert: TidelockSlowDisk
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(tidelock_log_sync_duration_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'the disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} for a write'
          description: 'One in a hundred writes takes longer than that. Each command waits for the disks of a majority.'

      - alert: TidelockMemberNotReached
        expr: tidelock_member_linked == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has no connection to member {{ $labels.member }}'
          description: 'The member is down or cut off, or TLS fails. `tidelock doctor` says which.'

      - alert: TidelockMemberBehind
        expr: max by (job, member) (tidelock_member_lag_entries) > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'member {{ $labels.member }} is {{ $value | humanize }} entries behind'
          description: 'It is down, cut off or too slow. Until it is back, the cluster bears fewer further failures.'

      - alert: TidelockStatesDiffer
        expr: max by (job, instance) (tidelock_state_differs) == 1 or max by (job, member) (tidelock_member_differs) == 1
        labels: { severity: critical }
        annotations:
          summary: 'the state of a node is not that of the majority'
          description: 'The node stops answering by itself. `tidelock status` says which it is, and how to rebuild it.'

      - alert: TidelockParked
        expr: tidelock_parked == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has parked: it stores entries, but answers nothing'
          description: '`tidelock status` says why, and what to do.'

      - alert: TidelockCertificateEnds
        expr: (tidelock_certificate_end_seconds > 0) - time() < 14 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: 'the certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}'
          description: 'Put a new one into the file of --tls-cert, and send the node SIGHUP.'

      - alert: TidelockKeysNotRead
        expr: tidelock_keys_not_read == 1
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} could not read its keys again, and uses the older ones'
          description: 'Its log names the file. Correct it, and send the node SIGHUP. `tidelock doctor` compares the keys of all nodes.'

      - alert: TidelockLogDamaged
        expr: tidelock_log_damaged == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'the log of {{ $labels.instance }} is damaged, and is not repaired yet'
          description: 'Start all members: it repairs its log from them. `tidelock status` says what it waits for.'

      - alert: TidelockDiskNearlyFull
        expr: tidelock_disk_full == 1 or tidelock_log_room_bytes < 2 * tidelock_log_reserve_bytes
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'the disk of {{ $labels.instance }} is nearly full'
          description: >-
            Soon it takes no more entries. Free some space on the volume of its data directory, or make it larger.
            If there is room, the node holds a removed file: do not stop it, and see `tidelock status`.

      - alert: TidelockWorkFailed
        expr: tidelock_tasks{state="failed"} > 0 or tidelock_flows{state="failed"} > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'tasks or flows of {{ $labels.mount }} have failed'
          description: '`tidelock status` names them. Correct the cause, then deploy, or retry them with `tidelock tasks`.'

      - alert: TidelockTasksHeld
        expr: tidelock_tasks_held == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.mount }} holds its tasks since a restore'
          description: 'Review them with `tidelock tasks {{ $labels.mount }}`, then release them with --release.'

      - alert: TidelockTasksPaused
        expr: tidelock_tasks_blocked{reason="paused"} == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.mount }}.{{ $labels.task }} is still paused'
          description: 'When its tasks may run again: `tidelock tasks {{ $labels.mount }} --resume {{ $labels.task }}`.'

      # These two rules cover all problems (`tidelock help status`) that have no rule above. Each alert has the severity of its problem.
      - alert: TidelockNodeProblem
        expr: >-
          tidelock_problems{scope="node", severity!="notice",
          code!~"state_differs|parked.*|runtime_differs|certificate_expiry|keys_not_reloaded|log_damaged|log_tail_lost|disk_full"} > 0
        for: 1m
        annotations:
          summary: '{{ $labels.instance }} has the problem {{ $labels.code }}'
          description: '`tidelock doctor` says what is wrong, and what to do.'

      - alert: TidelockClusterProblem
        expr: >-
          max by (job, code, severity)
          (tidelock_problems{scope="cluster", severity!="notice", code!~"tasks_failed|flows_failed|tasks_held|tasks_paused"}) > 0
        for: 1m
        annotations:
          summary: '{{ $labels.job }} has the problem {{ $labels.code }}'
          description: '`tidelock doctor` says what is wrong, and what to do.'

      # A node forgets its last backup when it restarts, and any node may serve the next: so this looks back, over all of them.
      - alert: TidelockBackupMissing
        expr: time() - max by (job) (max_over_time(tidelock_backup_success_seconds[26h])) > 26 * 3600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'no backup of {{ $labels.job }} has succeeded for 26 hours'
          description: 'See `journalctl -u tidelock-backup` on the machine that takes them, or run `tidelock backup FILE`.'
