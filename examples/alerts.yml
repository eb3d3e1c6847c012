# Alerts for Prometheus on a cluster of tidelock nodes. `tidelock help metrics` explains the metrics.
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
          summary: 'leaders changed {{ $value | humanize }} times in 10 minutes'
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

      # These two rules cover every row in the table of problems (`tidelock help status`). Each alert has the severity of its problem.
      - alert: TidelockNodeProblem
        expr: tidelock_problems{scope="node", severity!="notice"} > 0
        for: 1m
        annotations:
          summary: '{{ $labels.instance }} has the problem {{ $labels.code }}'
          description: '`tidelock doctor` says what is wrong, and what to do.'

      - alert: TidelockClusterProblem
        expr: max by (job, code, severity) (tidelock_problems{scope="cluster", severity!="notice"}) > 0
        for: 1m
        annotations:
          summary: '{{ $labels.job }} has the problem {{ $labels.code }}'
          description: '`tidelock doctor` says what is wrong, and what to do.'

      - alert: TidelockProblemsNotReported
        expr: tidelock_node_info unless on (job, instance) tidelock_problems
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} runs version {{ $labels.version }}, whose problems raise no alert'
          description: 'Finish the upgrade. Until then, check the node with `tidelock doctor`.'

      - alert: TidelockMemberDiffers
        expr: max by (job, member) (tidelock_member_differs) == 1
        labels: { severity: critical }
        annotations:
          summary: "the state of member {{ $labels.member }} differs from the majority's"
          description: 'The member stops answering by itself. `tidelock status` says how to rebuild it.'

      # A node forgets its last backup when it restarts, and any node may serve the next: so this looks back, over all of them.
      - alert: TidelockBackupMissing
        expr: time() - max by (job) (max_over_time(tidelock_backup_success_seconds[26h])) > 26 * 3600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'no backup of {{ $labels.job }} has succeeded for 26 hours'
          description: 'See `journalctl -u tidelock-backup` on the machine that takes them, or run `tidelock backup FILE`.'
