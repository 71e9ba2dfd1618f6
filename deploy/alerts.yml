# Prometheus rules for secure nodes. docs/security.md says what to do.
groups:
  - name: holdfast-security
    rules:
      # cert-manager renews a certificate of 90 days when 30 are left.
      - alert: HoldfastCertificateExpiresSoon
        expr: certificate_expiry_timestamp_seconds - time() < 21 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires in less than 21 days."
      - alert: HoldfastCertificateExpires
        expr: certificate_expiry_timestamp_seconds - time() < 3 * 86400
        labels:
          severity: critical
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires in less than 3 days."
          description: After that, clients and other nodes cannot connect, and the node does not start.
      - alert: HoldfastSecurityFilesUnusable
        expr: security_files_unusable == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot use its new {{ $labels.files }}."
          description: The old ones still apply, but the node would not start again. Its log has the reason.
      - alert: HoldfastLoginsRefused
        expr: increase(sql_logins_total{outcome="refused"}[10m]) > 100
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has refused more than 100 logins in 10 minutes."
      - alert: HoldfastAuditFileFails
        expr: increase(audit_file_failures_total[10m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit file. The records are in its log."
