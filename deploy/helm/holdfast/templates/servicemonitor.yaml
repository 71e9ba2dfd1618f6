{{- if .Values.serviceMonitor.enabled -}}
# For the Prometheus Operator. Only the Service holdfast-nodes has the port http.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: holdfast
  labels:
    {{- merge (dict) (include "holdfast.labels" . | fromYaml) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "holdfast.selector" . | nindent 6 }}
  endpoints:
  - port: http
    interval: 15s
    {{- if .Values.tls.enabled }}
    scheme: https
    tlsConfig:
      serverName: holdfast
      ca:
        secret:
          name: {{ .Values.tls.secretName | quote }}
          key: ca.crt
    {{- end }}
    relabelings:
    # The address of a pod changes with each restart.
    - action: replace
      sourceLabels: [__meta_kubernetes_pod_name]
      targetLabel: instance
{{- end }}
