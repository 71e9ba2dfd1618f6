# Written by generate.py from alerts.yml.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/name: holdfast
spec:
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
        - alert: HoldfastAuditFileFails
          expr: increase(holdfast_audit_file_failures_total[10m]) > 0
          labels:
            severity: critical
          annotations:
            summary: "{{ $labels.instance }} cannot write its audit file. The records are in its log."
            runbook_url: docs/operate/runbooks/audit-file.md
