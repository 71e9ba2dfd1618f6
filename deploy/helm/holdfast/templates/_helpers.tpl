{{/* Kubernetes does not allow a change of the selector of a StatefulSet. */}}
{{- define "holdfast.selector" -}}
app.kubernetes.io/name: holdfast
{{- end }}

{{- define "holdfast.labels" -}}
{{ include "holdfast.selector" . }}
app.kubernetes.io/component: database
{{- end }}

{{/* Without the labels of the selector, or the Services would lead to the pods of the Job. */}}
{{- define "holdfast.backupLabels" -}}
app.kubernetes.io/name: holdfast-backup-schedule
app.kubernetes.io/part-of: holdfast
{{- end }}

{{- define "holdfast.certsVolume" -}}
- name: certs
  projected:
    defaultMode: 288    # 0440
    sources:
    - secret:
        name: {{ quote .Values.tls.secretName }}
    {{- if .Values.tls.certManager.enabled }}
    - secret:
        name: holdfast-root
        items:
        - key: tls.crt
          path: client.root.crt
        - key: tls.key
          path: client.root.key
    {{- end }}
{{- end }}

{{/* Refuses values with which no cluster can run. */}}
{{- define "holdfast.check" -}}
{{- if ne (.Values.podManagementPolicy | default "Parallel") "Parallel" }}
{{- fail "podManagementPolicy must be Parallel: with OrderedReady the first pod waits for a quorum, and Kubernetes never starts the second" }}
{{- end }}
{{- if has (int .Values.replicas) (list 1 2) }}
{{- fail "replicas must be 3 or more, or 0 to stop the cluster: each range has three replicas" }}
{{- end }}
{{- if and .Values.tls.certManager.enabled (not .Values.tls.enabled) }}
{{- fail "tls.certManager.enabled needs tls.enabled" }}
{{- end }}
{{- if or (.Values.multiCluster).domain (.Values.multiCluster).domains }}
{{- if not (has .Values.multiCluster.domain (.Values.multiCluster.domains | default list)) }}
{{- fail "multiCluster.domain must be one of multiCluster.domains" }}
{{- end }}
{{- if .Values.tls.certManager.enabled }}
{{- fail "multiCluster needs one authority for all installations: put its certificates into tls.secretName, without tls.certManager" }}
{{- end }}
{{- if and .Values.networkPolicy.enabled (not .Values.networkPolicy.rpcFrom) }}
{{- fail "multiCluster needs networkPolicy.rpcFrom, or the nodes of the other clusters cannot connect" }}
{{- end }}
{{- end }}
{{- with .Values.externalIo }}
{{- if and .claimName (not .dir) }}
{{- fail "externalIo.claimName needs externalIo.dir" }}
{{- end }}
{{- if and .dir (not .claimName) (not (hasPrefix "/data/" .dir)) }}
{{- fail "externalIo.dir must be below /data, or have a volume in externalIo.claimName: the rest of the pod is read-only" }}
{{- end }}
{{- end }}
{{- if and (.Values.logins).configMapName (not .Values.tls.enabled) }}
{{- fail "logins.configMapName needs tls.enabled" }}
{{- end }}
{{- if and (.Values.encryption).oldSecretName (not (.Values.encryption).secretName) }}
{{- fail "encryption.oldSecretName needs encryption.secretName" }}
{{- end }}
{{- end }}
