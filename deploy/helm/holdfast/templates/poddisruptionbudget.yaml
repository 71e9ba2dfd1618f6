# Of three replicas two must stay: a drain of Kubernetes nodes stops one pod at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: holdfast
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "holdfast.selector" . | nindent 6 }}
