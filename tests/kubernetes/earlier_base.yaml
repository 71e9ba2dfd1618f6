# deploy/kubernetes as it was before the chart existed. Clusters that were made from it must be able to follow the present one.
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: database
    app.kubernetes.io/name: holdfast
  name: holdfast
spec:
  ports:
  - name: sql
    port: 5433
    targetPort: sql
  selector:
    app.kubernetes.io/name: holdfast
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: database
    app.kubernetes.io/name: holdfast
  name: holdfast-0
spec:
  ports:
  - name: rpc
    port: 7433
    targetPort: rpc
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: holdfast-0
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: database
    app.kubernetes.io/name: holdfast
  name: holdfast-1
spec:
  ports:
  - name: rpc
    port: 7433
    targetPort: rpc
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: holdfast-1
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: database
    app.kubernetes.io/name: holdfast
  name: holdfast-2
spec:
  ports:
  - name: rpc
    port: 7433
    targetPort: rpc
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: holdfast-2
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: database
    app.kubernetes.io/name: holdfast
  name: holdfast-nodes
spec:
  clusterIP: None
  ports:
  - name: rpc
    port: 7433
    targetPort: rpc
  - name: http
    port: 8433
    targetPort: http
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: holdfast
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/component: database
    app.kubernetes.io/name: holdfast
  name: holdfast
spec:
  minReadySeconds: 10
  podManagementPolicy: Parallel
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast
  serviceName: holdfast-nodes
  template:
    metadata:
      labels:
        app.kubernetes.io/component: database
        app.kubernetes.io/name: holdfast
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: holdfast
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - start
        - --insecure
        - --data-dir=/data
        - --sql-addr=0.0.0.0:5433
        - --rpc-addr=0.0.0.0:7433
        - --http-addr=0.0.0.0:8433
        - --advertise-addr=$(POD_NAME):7433
        - --join=holdfast-0:7433,holdfast-1:7433,holdfast-2:7433
        - --bootstrap-expect=3
        - --memory-bytes=536870912
        - --cache-bytes=268435456
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        image: localhost/holdfast:0.1.0
        lifecycle:
          preStop:
            sleep:
              seconds: 5
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
        name: holdfast
        ports:
        - containerPort: 5433
          name: sql
        - containerPort: 7433
          name: rpc
        - containerPort: 8433
          name: http
        readinessProbe:
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 2
          timeoutSeconds: 2
        resources:
          limits:
            memory: 2Gi
          requests:
            cpu: 500m
            memory: 2Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 1800
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 2
        volumeMounts:
        - mountPath: /data
          name: data
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 60
  volumeClaimTemplates:
  - metadata:
      labels:
        app.kubernetes.io/name: holdfast
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 100Gi
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/component: database
    app.kubernetes.io/name: holdfast
  name: holdfast
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast
