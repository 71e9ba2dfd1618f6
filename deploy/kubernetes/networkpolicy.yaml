apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/component: database
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: holdfast
  policyTypes: [Ingress]
  ingress:
  - ports:
    - port: rpc
    from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/name: holdfast
  - ports:
    - port: sql
    from:
    - podSelector: {}
  - ports:
    - port: http
    from:
    - namespaceSelector: {}
