{{- include "holdfast.check" . -}}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.tls.enabled -}}
{{- $encryption := .Values.encryption | default dict -}}
{{- $logins := (.Values.logins).configMapName -}}
{{- $secrets := .Values.secrets | default dict -}}
{{- $externalIo := .Values.externalIo | default dict -}}
{{- $domain := (.Values.multiCluster).domain | default "holdfast-nodes" -}}
{{- $domains := (.Values.multiCluster).domains | default (list $domain) -}}
{{- $join := list -}}
{{- /* The pods that create the database must see exactly three new nodes. */ -}}
{{- range $each := ternary (list $domain) $domains (eq $domain (first $domains)) -}}
{{- range until 3 -}}
{{- $join = append $join (printf "holdfast-%d.%s:7433" . $each) -}}
{{- end -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: holdfast
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  serviceName: holdfast-nodes
  replicas: {{ int .Values.replicas }}
  # No pod is ready without a quorum, so OrderedReady would never start the second one.
  podManagementPolicy: Parallel
  # With Parallel, Kubernetes may ignore this, and stop a pod while another is down. The pods then wait by themselves.
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "holdfast.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- /* The chart's own labels win, because the selectors need them. */}}
        {{- merge (include "holdfast.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      serviceAccountName: holdfast
      automountServiceAccountToken: true
      enableServiceLinks: false    # would add variables that begin with HOLDFAST_, as those of the node do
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
        fsGroupChangePolicy: OnRootMismatch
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
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                {{- include "holdfast.selector" . | nindent 16 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "holdfast.selector" . | nindent 18 }}
          {{- end }}
      topologySpreadConstraints:
      - topologyKey: topology.kubernetes.io/zone
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway    # DoNotSchedule would exclude all machines without a zone
        labelSelector:
          matchLabels:
            {{- include "holdfast.selector" . | nindent 12 }}
      # A restart needs less than a minute, and up to five more while a quorum needs the node. After a scale-in the node
      # first moves all of its data to the others.
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      containers:
      - name: holdfast
        image: {{ quote .Values.image }}
        args:
        - start
        - --data-dir=/data
        - --sql-addr=0.0.0.0:5433
        - --rpc-addr=0.0.0.0:7433
        - --http-addr=0.0.0.0:8433
        - --advertise-addr=$(HOLDFAST_KUBERNETES_POD).{{ $domain }}:7433
        - --join={{ join "," $join }}
        {{- if eq $domain (first $domains) }}
        - --bootstrap-expect=3
        {{- end }}
        {{- if $encryption.secretName }}
        - --encryption-key-file=/encryption/key
        {{- end }}
        {{- if $encryption.oldSecretName }}
        - --old-encryption-key-file=/encryption/old-key
        {{- end }}
        {{- if $logins }}
        - --hba-file=/logins/pg_hba.conf
        {{- end }}
        {{- if or $secrets.sql $secrets.node }}
        - --secrets=/secrets
        {{- end }}
        {{- with $externalIo.dir }}
        - {{ printf "--external-io-dir=%s" . | quote }}
        {{- end }}
        {{- with .Values.compatibility }}
        - --compatibility={{ . }}
        {{- end }}
        {{- range .Values.extraArgs }}
        - {{ quote . }}
        {{- end }}
        env:
        # A variable, so that it applies to the commands of `kubectl exec` too.
        {{- if .Values.tls.enabled }}
        - name: HOLDFAST_CERTS_DIR
          value: /certs
        {{- else }}
        - name: HOLDFAST_INSECURE
          value: "true"
        {{- end }}
        # The Service needs a moment to leave out a pod that stops.
        - name: HOLDFAST_DRAIN_WAIT
          value: 5s
        - name: HOLDFAST_KUBERNETES_POD
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        {{- if .Values.zoneAsLocality }}
        - name: HOLDFAST_KUBERNETES_NODE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        {{- end }}
        {{- with .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- with .Values.extraEnvFrom }}
        envFrom:
        {{- toYaml . | nindent 8 }}
        {{- end }}
        ports:
        - name: sql
          containerPort: 5433
        - name: rpc
          containerPort: 7433
        - name: http
          containerPort: 8433
        # A node may replay its log, or wait for the other nodes: up to an hour here.
        startupProbe:
          httpGet:
            path: /startupz
            port: http
            scheme: {{ $scheme }}
          periodSeconds: 1
          timeoutSeconds: 5
          failureThreshold: 3600
          terminationGracePeriodSeconds: 60
        livenessProbe:
          httpGet:
            path: /healthz
            port: http
            scheme: {{ $scheme }}
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
          terminationGracePeriodSeconds: 60
        readinessProbe:
          httpGet:
            path: /readyz{{ if (.Values.multiCluster).domain }}?scope=region{{ end }}
            port: http
            scheme: {{ $scheme }}
          periodSeconds: 2
          timeoutSeconds: 2
        # The node takes its caches, the memory for queries and its threads from the limits.
        resources:
          {{- toYaml .Values.resources | nindent 10 }}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: data
          mountPath: /data
        {{- if $externalIo.claimName }}
        - name: external-io
          mountPath: {{ quote $externalIo.dir }}
        {{- end }}
        {{- range $folder, $name := $secrets }}
        {{- if $name }}
        - name: secrets-{{ $folder }}
          mountPath: /secrets/{{ $folder }}
          readOnly: true
        {{- end }}
        {{- end }}
        {{- if $encryption.secretName }}
        - name: encryption
          mountPath: /encryption
          readOnly: true
        {{- end }}
        {{- if .Values.tls.enabled }}
        - name: certs
          mountPath: /certs
          readOnly: true
        {{- end }}
        {{- if $logins }}
        - name: logins
          mountPath: /logins
          readOnly: true
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- if or .Values.tls.enabled $encryption.secretName $secrets.sql $secrets.node $externalIo.claimName .Values.extraVolumes }}
      volumes:
      {{- end }}
      {{- if .Values.tls.enabled }}
      {{- include "holdfast.certsVolume" . | nindent 6 }}
      {{- end }}
      {{- if $encryption.secretName }}
      - name: encryption
        projected:
          defaultMode: 288    # 0440
          sources:
          - secret:
              name: {{ quote $encryption.secretName }}
              items:
              - key: key
                path: key
          {{- if $encryption.oldSecretName }}
          - secret:
              name: {{ quote $encryption.oldSecretName }}
              optional: true    # a pod that has changed its key starts without it
              items:
              - key: key
                path: old-key
          {{- end }}
      {{- end }}
      {{- with $logins }}
      - name: logins
        configMap:
          name: {{ quote . }}
      {{- end }}
      {{- range $folder, $name := $secrets }}
      {{- if $name }}
      - name: secrets-{{ $folder }}
        secret:
          secretName: {{ quote $name }}
          defaultMode: 288    # 0440
      {{- end }}
      {{- end }}
      {{- with $externalIo.claimName }}
      - name: external-io
        persistentVolumeClaim:
          claimName: {{ quote . }}
      {{- end }}
      {{- with .Values.extraVolumes }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
  # Volumes outlive their pods. Do not set `whenScaled: Delete`: a stop with 0 replicas would delete all data.
  volumeClaimTemplates:
  - metadata:
      name: data
      labels:
        {{- include "holdfast.selector" . | nindent 8 }}
    spec:
      accessModes: [ReadWriteOnce]
      {{- with .Values.storage.className }}
      storageClassName: {{ quote . }}
      {{- end }}
      resources:
        requests:
          storage: {{ .Values.storage.size }}    # Kubernetes does not allow a change later
