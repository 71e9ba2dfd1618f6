# For the Prometheus Operator. Only the Service holdfast-nodes has the port http.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/component: database
    app.kubernetes.io/name: holdfast
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast
  endpoints:
  - port: http
    interval: 15s
    scheme: https
    tlsConfig:
      serverName: holdfast
      ca:
        secret:
          name: holdfast-certs
          key: ca.crt
    relabelings:
    # The address of a pod changes with each restart.
    - action: replace
      sourceLabels: [__meta_kubernetes_pod_name]
      targetLabel: instance
