apiVersion: v1
kind: ServiceAccount
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/component: database
---
# After SIGTERM a node reads `replicas`, to tell a scale-in from a restart.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/component: database
rules:
- apiGroups: [apps]
  resources: [statefulsets/scale]
  resourceNames: [holdfast]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/component: database
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: holdfast
subjects:
- kind: ServiceAccount
  name: holdfast
