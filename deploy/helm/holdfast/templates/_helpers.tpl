{{/* Kubernetes does not allow a change of the selector of a StatefulSet. */}}
{{- define "holdfast.selector" -}}
app.kubernetes.io/name: holdfast
{{- end }}

{{- define "holdfast.labels" -}}
{{ include "holdfast.selector" . }}
app.kubernetes.io/component: database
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
{{- if and (.Values.encryption).oldSecretName (not (.Values.encryption).secretName) }}
{{- fail "encryption.oldSecretName needs encryption.secretName" }}
{{- end }}
{{- end }}
