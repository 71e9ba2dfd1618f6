apiVersion: v1
kind: ServiceAccount
metadata:
  name: holdfast
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
  {{- with (.Values.serviceAccount | default dict).annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
# After SIGTERM a node reads its StatefulSet, to tell a restart from a scale-in, a stop of all pods, and a deletion.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: holdfast
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
rules:
- apiGroups: [apps]
  resources: [statefulsets, statefulsets/scale]
  resourceNames: [holdfast]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: holdfast
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: holdfast
subjects:
- kind: ServiceAccount
  name: holdfast
