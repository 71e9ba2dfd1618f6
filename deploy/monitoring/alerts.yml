# Alerts and recording rules for Prometheus. The name of the scrape job must contain "holdfast". See docs/operate/monitoring.md.
groups:
  - name: holdfast-availability
    rules:
      - alert: HoldfastNodeDown
        expr: up{job=~".*holdfast.*"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus."
          runbook_url: docs/operate/runbooks/node-down.md
      # A deleted pod has no series `up`, but the other nodes miss it.
      - alert: HoldfastNodeSilent
        expr: max by (namespace, job) (holdfast_nodes{state="silent"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} node(s) do not answer other nodes."
          runbook_url: docs/operate/runbooks/node-down.md
      - alert: HoldfastNodeNotReady
        expr: holdfast_node_ready == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is not ready."
          runbook_url: docs/operate/runbooks/node-not-ready.md
      - alert: HoldfastNodeSick
        expr: holdfast_node_sick == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write: {{ $labels.cause }}."
          runbook_url: docs/operate/runbooks/sick-node.md
      - alert: HoldfastNodeRestarts
        expr: changes(process_start_time_seconds{job=~".*holdfast.*"}[30m]) >= 3
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times in 30 minutes."
          runbook_url: docs/operate/runbooks/node-down.md
      # Each node with a replica counts such a range, so a sum would be too high.
      - alert: HoldfastRangesUnavailable
        expr: max by (namespace, job) (holdfast_ranges{mode="floor"}) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "At least {{ $value }} range(s) have no leaseholder."
          runbook_url: docs/operate/runbooks/lost-quorum.md
      # Longer than --dead-after, after which the cluster replaces replicas by itself.
      - alert: HoldfastRangesUnderReplicated
        expr: sum by (namespace, job) (holdfast_ranges{mode=~"degraded|recovery"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} range(s) lack a replica."
          runbook_url: docs/operate/runbooks/under-replicated.md
      - alert: HoldfastRegionUnreachable
        expr: max by (namespace, job) (holdfast_regions_unreachable) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Some nodes cannot reach {{ $value }} region(s)."
          runbook_url: docs/operate/runbooks/regions.md
      - alert: HoldfastFollowerReadsStale
        expr: holdfast_range_follower_staleness_seconds > 30
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A follower on {{ $labels.instance }} serves only reads that are {{ $value | humanizeDuration }} old."
          runbook_url: docs/operate/runbooks/regions.md
      - alert: HoldfastReplicaBehind
        expr: holdfast_range_replica_lag_entries > 10000
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "A replica lacks {{ $value }} log entries of {{ $labels.instance }}."
          runbook_url: docs/operate/runbooks/regions.md
      # A node stops itself at twice this offset.
      - alert: HoldfastClockOffset
        expr: abs(holdfast_clock_offset_seconds) > 0.2 * holdfast_clock_offset_max_seconds
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}."
          runbook_url: docs/operate/runbooks/wrong-clock.md
  - name: holdfast-storage
    rules:
      - alert: HoldfastDiskLow
        expr: holdfast_storage_volume_free_bytes / holdfast_storage_volume_size_bytes < 0.15
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its volume free."
          runbook_url: docs/operate/runbooks/full-disk.md
      - alert: HoldfastDiskFull
        expr: holdfast_storage_volume_free_bytes < 512 * 1024 * 1024 or holdfast_storage_volume_free_bytes < 0.03 * holdfast_storage_volume_size_bytes
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B free. Writes fail at 256 MiB, or on a large node at up to 2 % of the volume."
          runbook_url: docs/operate/runbooks/full-disk.md
      - alert: HoldfastDiskSlow
        expr: histogram_quantile(0.9, rate(holdfast_raft_log_sync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "One in ten syncs of {{ $labels.instance }} takes more than {{ $value | humanizeDuration }}."
          runbook_url: docs/operate/runbooks/slow-disk.md
      - alert: HoldfastWritesStalled
        expr: avg_over_time(holdfast_storage_write_stalled[10m]) > 0.25
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.engine }} engine of {{ $labels.instance }} delays writes."
          runbook_url: docs/operate/runbooks/slow-disk.md
      - alert: HoldfastDataInconsistent
        expr: increase(holdfast_check_ranges_total{result="inconsistent"}[1h]) > 0 or increase(holdfast_check_tables_total{result="inconsistent"}[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: "A check on {{ $labels.instance }} has found damaged data."
          runbook_url: docs/operate/runbooks/inconsistent-data.md
      - alert: HoldfastInvariantViolated
        # The second part sees a violation from before the first scrape.
        expr: increase(holdfast_invariant_violations_total[1h]) > 0 or (holdfast_invariant_violations_total > 0 and time() - process_start_time_seconds < 3600)
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has detected a violation of an internal invariant."
          runbook_url: docs/operate/runbooks/violated-invariant.md
  - name: holdfast-sql
    rules:
      - alert: HoldfastQueryMemoryHigh
        expr: (holdfast_memory_reserved_bytes + holdfast_memory_withheld_bytes) / holdfast_memory_limit_bytes > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Statements on {{ $labels.instance }} use {{ $value | humanizePercentage }} of their memory."
          runbook_url: docs/operate/runbooks/memory.md
      - alert: HoldfastProcessMemoryHigh
        expr: process_resident_memory_bytes / (holdfast_process_memory_limit_bytes > 0) > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of the memory of its container."
          runbook_url: docs/operate/runbooks/memory.md
      - alert: HoldfastConnectionsHigh
        expr: holdfast_sql_connections / holdfast_sql_connections_limit > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of --max-connections."
          runbook_url: docs/operate/runbooks/connections.md
      - alert: HoldfastFileDescriptorsHigh
        expr: process_open_fds{job=~".*holdfast.*"} / process_max_fds > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors."
          runbook_url: docs/operate/runbooks/connections.md
      - alert: HoldfastCommitsUnknown
        expr: increase(holdfast_txn_unknown_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Clients of {{ $labels.instance }} got 40003: the outcome of their commit is unknown."
          runbook_url: docs/operate/runbooks/unknown-commits.md
      - alert: HoldfastConflictsHigh
        expr: rate(holdfast_sql_conflicts_shown_total[5m]) > 1 and rate(holdfast_sql_conflicts_shown_total[5m]) > 0.01 * rate(holdfast_sql_statements_total[5m])
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "More than 1% of the statements on {{ $labels.instance }} fail with 40001 or 40P01."
          runbook_url: docs/operate/runbooks/conflicts.md
  - name: holdfast-load
    rules:
      - record: holdfast:statement_seconds:rate5m
        expr: sum by (namespace, job, class) (rate(holdfast_sql_statement_duration_seconds_sum{class=~"select|insert|update|delete"}[5m]))
      - record: holdfast:statement_seconds:mean5m
        expr: holdfast:statement_seconds:rate5m / (sum by (namespace, job, class) (rate(holdfast_sql_statement_duration_seconds_count{class=~"select|insert|update|delete"}[5m])) > 0)
      # A plan that has turned bad can stay far below the goal of latency. The second part ignores a nearly idle cluster.
      - alert: HoldfastStatementsSlower
        expr: holdfast:statement_seconds:mean5m / quantile_over_time(0.5, holdfast:statement_seconds:mean5m[1d] offset 10m) > 3 and holdfast:statement_seconds:rate5m > 0.2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Statements of the class {{ $labels.class }} take {{ $value | humanize }} times as long as usual."
          runbook_url: docs/operate/runbooks/slow-statements.md
      # Histograms count a statement only when it ends.
      - alert: HoldfastStatementRunsLong
        expr: holdfast_sql_oldest_statement_seconds > 300
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A statement on {{ $labels.instance }} has run for {{ $value | humanizeDuration }}."
          runbook_url: docs/operate/runbooks/slow-statements.md
      - alert: HoldfastCpuHigh
        expr: rate(process_cpu_seconds_total[5m]) / holdfast_process_cpu_limit_cores > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its CPUs."
          runbook_url: docs/operate/runbooks/high-cpu.md
      - alert: HoldfastTransactionOpenLong
        expr: holdfast_sql_oldest_transaction_seconds > 600
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A transaction on {{ $labels.instance }} has been open for {{ $value | humanizeDuration }}."
          runbook_url: docs/operate/runbooks/long-transaction.md
      - alert: HoldfastLockWaitLong
        expr: holdfast_sql_longest_lock_wait_seconds > 60
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A session on {{ $labels.instance }} has waited {{ $value | humanizeDuration }} for a lock."
          runbook_url: docs/operate/runbooks/lock-waits.md
      # A hot row: each wait is short, but together they are a large part of the time of all statements.
      - alert: HoldfastLockWaitsHigh
        expr: sum by (namespace, job) (rate(holdfast_sql_lock_wait_seconds_total[5m])) > 2 and sum by (namespace, job) (rate(holdfast_sql_lock_wait_seconds_total[5m])) > 0.25 * sum by (namespace, job) (rate(holdfast_sql_statement_seconds_sum[5m]))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "On average {{ $value | humanize }} sessions wait for locks."
          runbook_url: docs/operate/runbooks/lock-waits.md
  # docs/operate/monitoring.md#goals says how to change the goals.
  - name: holdfast-goals
    rules:
      # Availability: 99.9 % of the statements get no error that is the server's fault.
      # A cluster counts as having at least one statement per second, so that a few misses on an idle one page nobody.
      - record: holdfast:goal_allowed_misses:rate5m
        expr: (1 - 0.999) * clamp_min(sum by (namespace, job) (rate(holdfast_sql_statements_total[5m])), 1)
        labels:
          goal: availability
      - record: holdfast:goal_misses:rate5m
        expr: sum by (namespace, job) (rate(holdfast_sql_errors_shown_total{cause=~"resources|unavailable|internal"}[5m]))
        labels:
          goal: availability
      # Latency: 99 % of the queries, changes of rows and commits take at most 0.524288 s.
      - record: holdfast:goal_allowed_misses:rate5m
        expr: (1 - 0.99) * clamp_min(sum by (namespace, job) (rate(holdfast_sql_statement_duration_seconds_count{class=~"select|insert|update|delete|transaction"}[5m])), 1)
        labels:
          goal: latency
      - record: holdfast:goal_misses:rate5m
        expr: sum by (namespace, job) (rate(holdfast_sql_statement_duration_seconds_count{class=~"select|insert|update|delete|transaction"}[5m])) - sum by (namespace, job) (rate(holdfast_sql_statement_duration_seconds_bucket{class=~"select|insert|update|delete|transaction", le="0.524288"}[5m]))
        labels:
          goal: latency
      # At a burn rate of 1, a goal is just met.
      - record: holdfast:goal_burn_rate:5m
        expr: holdfast:goal_misses:rate5m / holdfast:goal_allowed_misses:rate5m
      - record: holdfast:goal_burn_rate:30m
        expr: avg_over_time(holdfast:goal_misses:rate5m[30m]) / avg_over_time(holdfast:goal_allowed_misses:rate5m[30m])
      - record: holdfast:goal_burn_rate:1h
        expr: avg_over_time(holdfast:goal_misses:rate5m[1h]) / avg_over_time(holdfast:goal_allowed_misses:rate5m[1h])
      - record: holdfast:goal_burn_rate:6h
        expr: avg_over_time(holdfast:goal_misses:rate5m[6h]) / avg_over_time(holdfast:goal_allowed_misses:rate5m[6h])
      - record: holdfast:goal_burn_rate:3d
        expr: avg_over_time(holdfast:goal_misses:rate5m[3d]) / avg_over_time(holdfast:goal_allowed_misses:rate5m[3d])
      # 2 % of the budget of 30 days in an hour, or 5 % in six hours. The short windows end the alert soon after its cause.
      - alert: HoldfastErrorBudgetBurnsFast
        expr: (holdfast:goal_burn_rate:1h > 14.4 and holdfast:goal_burn_rate:5m > 14.4) or (holdfast:goal_burn_rate:6h > 6 and holdfast:goal_burn_rate:30m > 6)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value | humanize }} times as many statements miss the goal of {{ $labels.goal }} as it allows."
          runbook_url: docs/operate/runbooks/error-budget.md
      # 10 % in three days.
      - alert: HoldfastErrorBudgetBurnsSlowly
        expr: holdfast:goal_burn_rate:3d > 1 and holdfast:goal_burn_rate:6h > 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The goal of {{ $labels.goal }} was missed over the last three days."
          runbook_url: docs/operate/runbooks/error-budget.md
  # Each node reports the schedules of the whole cluster.
  - name: holdfast-backups
    rules:
      - alert: HoldfastBackupOverdue
        expr: max by (namespace, job) (holdfast_backup_overdue_seconds) > 600
        labels:
          severity: critical
        annotations:
          summary: "A backup was due {{ $value | humanizeDuration }} ago."
          runbook_url: docs/operate/runbooks/backup.md
      - alert: HoldfastBackupChainDamaged
        expr: max by (namespace, job) (holdfast_backup_damaged_chains) > 0
        labels:
          severity: critical
        annotations:
          summary: "The backups of {{ $value }} schedule(s) have failed their check."
          runbook_url: docs/operate/runbooks/backup.md
  # Each node reports the role of the whole cluster.
  - name: holdfast-standby
    rules:
      - alert: HoldfastStandbyBehind
        expr: max by (namespace, job) (holdfast_standby_lag_seconds - holdfast_standby_delay_seconds) > 60
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The standby is {{ $value | humanizeDuration }} further behind than it should be."
          runbook_url: docs/operate/runbooks/standby.md
      - alert: HoldfastStandbyStopped
        expr: max by (namespace, job) (holdfast_standby_stopped) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The standby is paused, or cannot go on after an error."
          runbook_url: docs/operate/runbooks/standby.md
      - alert: HoldfastStandbyDiffers
        expr: max by (namespace, job) (holdfast_standby_differs) > 0
        labels:
          severity: critical
        annotations:
          summary: "The rows of the standby differ from the backups of its primary."
          runbook_url: docs/operate/runbooks/standby.md
      - alert: HoldfastClusterDemoted
        expr: max by (namespace, job, state) (holdfast_standby_state{state=~"demoted|replaced"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The cluster is {{ $labels.state }}: it takes no writes, and follows no primary."
          runbook_url: docs/operate/runbooks/standby.md
  - name: holdfast-row-ttl
    rules:
      - alert: HoldfastRowTtlOverdue
        expr: max by (namespace, job) (holdfast_row_ttl_overdue_seconds) > 3600
        labels:
          severity: warning
        annotations:
          summary: "An expired row should have been deleted {{ $value | humanizeDuration }} ago."
          runbook_url: docs/operate/runbooks/row-ttl.md
  - name: holdfast-streams
    rules:
      - alert: HoldfastSlotBehind
        expr: max by (namespace, job, slot) (holdfast_replication_slot_lag_seconds) > 3600
        labels:
          severity: warning
        annotations:
          summary: "The replication slot {{ $labels.slot }} is {{ $value | humanizeDuration }} behind."
          runbook_url: docs/operate/runbooks/streams.md
      - alert: HoldfastSlotLost
        expr: max by (namespace, job, slot) (holdfast_replication_slot_state{state="lost"}) > 0
        labels:
          severity: critical
        annotations:
          summary: "The replication slot {{ $labels.slot }} is lost, and its consumer gets no changes."
          runbook_url: docs/operate/runbooks/streams.md
      - alert: HoldfastSubscriptionBehind
        expr: max by (namespace, job) (holdfast_subscription_lag_seconds) > 3600
        labels:
          severity: warning
        annotations:
          summary: "A subscription is {{ $value | humanizeDuration }} behind its publisher."
          runbook_url: docs/operate/runbooks/streams.md
      - alert: HoldfastChangefeedBehind
        expr: max by (namespace, job) (holdfast_changefeed_lag_seconds) > 3600
        labels:
          severity: warning
        annotations:
          summary: "A changefeed is {{ $value | humanizeDuration }} behind."
          runbook_url: docs/operate/runbooks/streams.md
  - name: holdfast-security
    rules:
      # cert-manager renews a certificate of 90 days when 30 are left.
      - alert: HoldfastCertificateExpiresSoon
        expr: holdfast_certificate_expiry_timestamp_seconds - time() < 21 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires in less than 21 days."
          runbook_url: docs/operate/runbooks/certificates.md
      - alert: HoldfastCertificateExpires
        expr: holdfast_certificate_expiry_timestamp_seconds - time() < 3 * 86400
        labels:
          severity: critical
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires in less than 3 days."
          runbook_url: docs/operate/runbooks/certificates.md
      - alert: HoldfastSecurityFilesUnusable
        expr: holdfast_security_files_unusable == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot use its new {{ $labels.files }}."
          runbook_url: docs/operate/runbooks/certificates.md
      - alert: HoldfastLoginsRefused
        expr: increase(holdfast_sql_logins_total{outcome="refused"}[10m]) > 100
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has refused more than 100 logins in 10 minutes."
          runbook_url: docs/operate/runbooks/refused-logins.md
      - alert: HoldfastAuditStoreBehind
        expr: holdfast_audit_store_lag_seconds > 300
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has not uploaded its audit log for five minutes."
          runbook_url: docs/operate/runbooks/audit-store.md
      - alert: HoldfastAuditRecordsDropped
        expr: increase(holdfast_audit_store_dropped_records_total[10m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has had no room for audit records. The store will lack them."
          runbook_url: docs/operate/runbooks/audit-store.md
      - alert: HoldfastAuditFileFails
        expr: increase(holdfast_audit_file_failures_total[10m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit file. The records are in its log."
          runbook_url: docs/operate/runbooks/audit-file.md
