{{- $backup := .Values.backup | default dict -}}
{{- $standby := .Values.standby | default dict -}}
{{- if and (or $backup.secretName $standby.secretName) (gt (int .Values.replicas) 0) -}}
{{- /* `helm upgrade --reuse-values` does not add the defaults of a newer chart. */ -}}
{{- $backup = mergeOverwrite (dict "encrypted" true "recurring" "@every 10s" "fullBackup" "@daily" "retention" "14 days") (deepCopy $backup) -}}
{{- $standby = mergeOverwrite (dict "site" "east" "otherSite" "west" "role" "primary") (deepCopy $standby) -}}
{{- if eq $standby.site $standby.otherSite }}{{ fail "standby.site and standby.otherSite must differ" }}{{ end -}}
# Creates or replaces the schedule of backups, and what a standby needs. If nothing has changed, the chains continue.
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
        {{- if $standby.secretName }}
        - --execute
        - |
          \getenv own STANDBY_OWN_URL
          \getenv other STANDBY_OTHER_URL
          \getenv key STANDBY_PASSPHRASE
          \getenv delay STANDBY_DELAY
          CREATE OR REPLACE EXTERNAL CONNECTION "{{ $standby.site }}" AS :'own';
          CREATE OR REPLACE EXTERNAL CONNECTION "{{ $standby.otherSite }}" AS :'other';
          {{- /* Neither statement changes the role of a cluster that has data. */}}
          {{- if eq $standby.role "primary" }}
          CREATE SCHEDULE IF NOT EXISTS standby FOR BACKUP INTO 'external://{{ $standby.site }}'
            WITH standby, encryption_passphrase = (rtrim(:'key', E'\r\n'))
            RECURRING '@every 1s' WITH SCHEDULE OPTIONS retention = '2 days';
          {{- else }}
          ALTER CLUSTER FOLLOW 'external://{{ $standby.otherSite }}'
            WITH encryption_passphrase = (rtrim(:'key', E'\r\n')){{ if $standby.delay }}, delay = :'delay'{{ end }};
          {{- end }}
        {{- end }}
        {{- if $backup.secretName }}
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
        {{- end }}
        env:
        - name: HOLDFAST_SQL_ADDR
          value: holdfast:5433
        {{- if .Values.tls.enabled }}
        - name: HOLDFAST_CERTS_DIR
          value: /certs
        {{- end }}
        {{- if $standby.secretName }}
        - name: STANDBY_DELAY
          value: {{ $standby.delay | default "" | quote }}
        {{- range $name, $key := dict "OWN_URL" $standby.site "OTHER_URL" $standby.otherSite "PASSPHRASE" "passphrase" }}
        - name: STANDBY_{{ $name }}
          valueFrom:
            secretKeyRef:
              name: {{ quote $standby.secretName }}
              key: {{ quote $key }}
        {{- end }}
        {{- end }}
        {{- if $backup.secretName }}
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
