# A node reads the region and zone of its Kubernetes node. These objects belong to no namespace, so their names contain it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-zone-default
  labels:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/component: database
rules:
- apiGroups: [""]
  resources: [nodes]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: holdfast-zone-default
  labels:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/component: database
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: holdfast-zone-default
subjects:
- kind: ServiceAccount
  name: holdfast
  namespace: default
