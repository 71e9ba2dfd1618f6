{{- $backup := .Values.backup | default dict -}}
{{- if and $backup.secretName (gt (int .Values.replicas) 0) -}}
{{- /* `helm upgrade --reuse-values` does not add the defaults of a newer chart. */ -}}
{{- $backup = mergeOverwrite (dict "encrypted" true "recurring" "@every 10s" "fullBackup" "@daily" "retention" "14 days") (deepCopy $backup) -}}
# Creates or replaces the schedule of backups. If nothing has changed, the chain of backups continues.
apiVersion: batch/v1
kind: Job
metadata:
  name: holdfast-backup-schedule
  labels:
    {{- include "holdfast.backupLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # It fails until the nodes serve. The pauses add up to about half an hour.
  backoffLimit: 10
  template:
    metadata:
      labels:
        {{- include "holdfast.backupLabels" . | nindent 8 }}
    spec:
      restartPolicy: Never    # keeps the log of each attempt
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
      {{- range . }}
      - name: {{ quote . }}
      {{- end }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile:
          type: RuntimeDefault
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
      {{- toYaml . | nindent 6 }}
      {{- end }}
      containers:
      - name: sql
        image: {{ quote .Values.image }}
        # The shell quotes the values of the variables, so no argument has a secret.
        args:
        - sql
        - --execute
        - |
          \getenv url BACKUP_URL
          \getenv passphrase BACKUP_PASSPHRASE
          \getenv recurring BACKUP_RECURRING
          \getenv full BACKUP_FULL
          \getenv retention BACKUP_RETENTION
          CREATE OR REPLACE EXTERNAL CONNECTION helm AS :'url';
          CREATE OR REPLACE SCHEDULE helm FOR BACKUP INTO 'external://helm' WITH revision_history
          {{- /* A Secret that was made from a file often ends with a line end, which nobody types for a restore. */}}
          {{- if $backup.encrypted }}, encryption_passphrase = (rtrim(:'passphrase', E'\r\n')){{ end }}
            RECURRING :'recurring' FULL BACKUP {{ if eq (lower $backup.fullBackup) "always" }}ALWAYS{{ else }}:'full'{{ end }}
          {{- if $backup.retention }} WITH SCHEDULE OPTIONS retention = :'retention'{{ end }};
        env:
        - name: HOLDFAST_SQL_ADDR
          value: holdfast:5433
        {{- if .Values.tls.enabled }}
        - name: HOLDFAST_CERTS_DIR
          value: /certs
        {{- end }}
        - name: BACKUP_RECURRING
          value: {{ quote $backup.recurring }}
        - name: BACKUP_FULL
          value: {{ quote $backup.fullBackup }}
        - name: BACKUP_RETENTION
          value: {{ quote $backup.retention }}
        - name: BACKUP_URL
          valueFrom:
            secretKeyRef:
              name: {{ quote $backup.secretName }}
              key: url
        {{- if $backup.encrypted }}
        - name: BACKUP_PASSPHRASE
          valueFrom:
            secretKeyRef:
              name: {{ quote $backup.secretName }}
              key: passphrase
        {{- end }}
        resources:
          requests:
            cpu: 10m
            memory: 128Mi
          limits:
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
      {{- if .Values.tls.enabled }}
        volumeMounts:
        - name: certs
          mountPath: /certs
          readOnly: true
      volumes:
      {{- include "holdfast.certsVolume" . | nindent 6 }}
      {{- end }}
{{- end }}
