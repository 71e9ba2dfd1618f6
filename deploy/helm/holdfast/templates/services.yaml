# For SQL clients. It leads to the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: holdfast
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "holdfast.selector" . | nindent 4 }}
  ports:
  - name: sql
    port: 5433
    targetPort: sql
---
# Gives each pod a name, such as holdfast-0.holdfast-nodes. Prometheus finds the metrics of each node here.
apiVersion: v1
kind: Service
metadata:
  name: holdfast-nodes
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true    # nodes must reach each other before they are ready
  selector:
    {{- include "holdfast.selector" . | nindent 4 }}
  ports:
  - name: rpc
    port: 7433
    targetPort: rpc
  - name: http
    port: 8433
    targetPort: http
