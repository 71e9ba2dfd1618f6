{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: holdfast
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "holdfast.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
  - ports:
    - port: rpc
    from:
    - podSelector:
        matchLabels:
          {{- include "holdfast.selector" . | nindent 10 }}
    {{- with .Values.networkPolicy.rpcFrom }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- /* A rule with an empty `from` would admit all sources. */}}
  {{- with .Values.networkPolicy.sqlFrom }}
  - ports:
    - port: sql
    from:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if or (.Values.backup).secretName (.Values.standby).secretName }}
  - ports:
    - port: sql
    from:
    - podSelector:
        matchLabels:
          {{- include "holdfast.backupLabels" . | nindent 10 }}
  {{- end }}
  {{- with .Values.networkPolicy.httpFrom }}
  - ports:
    - port: http
    from:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
