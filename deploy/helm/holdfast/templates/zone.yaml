{{- if .Values.zoneAsLocality -}}
# A node reads the region and zone of its Kubernetes node. These objects belong to no namespace, so their names contain it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-zone-{{ .Release.Namespace }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
rules:
- apiGroups: [""]
  resources: [nodes]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: holdfast-zone-{{ .Release.Namespace }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: holdfast-zone-{{ .Release.Namespace }}
subjects:
- kind: ServiceAccount
  name: holdfast
  namespace: {{ .Release.Namespace | quote }}
{{- end }}
