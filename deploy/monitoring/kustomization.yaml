# For the Prometheus Operator, and for a Grafana whose sidecar loads ConfigMaps, as in kube-prometheus-stack.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- prometheusrule.yaml
configMapGenerator:
- name: holdfast-dashboards
  files:
  - dashboards/holdfast-overview.json
  - dashboards/holdfast-sql.json
  - dashboards/holdfast-ranges.json
  - dashboards/holdfast-storage.json
  options:
    disableNameSuffixHash: true
    labels:
      grafana_dashboard: "1"
