apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/component: database
spec:
  serviceName: holdfast-nodes
  replicas: 3
  # No pod is ready without a quorum, so OrderedReady would never start the second one.
  podManagementPolicy: Parallel
  # With Parallel, Kubernetes may ignore this, and stop a pod while another is down. The pods then wait by themselves.
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast
  template:
    metadata:
      labels:
        app.kubernetes.io/name: holdfast
        app.kubernetes.io/component: database
    spec:
      serviceAccountName: holdfast
      automountServiceAccountToken: true
      enableServiceLinks: false    # would add variables that begin with HOLDFAST_, as those of the node do
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: holdfast
      topologySpreadConstraints:
      - topologyKey: topology.kubernetes.io/zone
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway    # DoNotSchedule would exclude all machines without a zone
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: holdfast
      # A restart needs less than a minute, and up to five more while a quorum needs the node. After a scale-in the node
      # first moves all of its data to the others.
      terminationGracePeriodSeconds: 3600
      containers:
      - name: holdfast
        image: holdfast
        args:
        - start
        - --data-dir=/data
        - --sql-addr=0.0.0.0:5433
        - --rpc-addr=0.0.0.0:7433
        - --http-addr=0.0.0.0:8433
        - --advertise-addr=$(HOLDFAST_KUBERNETES_POD).holdfast-nodes:7433
        - --join=holdfast-0.holdfast-nodes:7433,holdfast-1.holdfast-nodes:7433,holdfast-2.holdfast-nodes:7433
        - --bootstrap-expect=3
        env:
        # A variable, so that it applies to the commands of `kubectl exec` too.
        - name: HOLDFAST_CERTS_DIR
          value: /certs
        # The Service needs a moment to leave out a pod that stops.
        - name: HOLDFAST_DRAIN_WAIT
          value: 5s
        - name: HOLDFAST_KUBERNETES_POD
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: HOLDFAST_KUBERNETES_NODE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        ports:
        - name: sql
          containerPort: 5433
        - name: rpc
          containerPort: 7433
        - name: http
          containerPort: 8433
        # A node may replay its log, or wait for the other nodes: up to an hour here.
        startupProbe:
          httpGet:
            path: /startupz
            port: http
            scheme: HTTPS
          periodSeconds: 1
          timeoutSeconds: 5
          failureThreshold: 3600
          terminationGracePeriodSeconds: 60
        livenessProbe:
          httpGet:
            path: /healthz
            port: http
            scheme: HTTPS
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
          terminationGracePeriodSeconds: 60
        readinessProbe:
          httpGet:
            path: /readyz
            port: http
            scheme: HTTPS
          periodSeconds: 2
          timeoutSeconds: 2
        # The node takes its caches, the memory for queries and its threads from the limits.
        resources:
          limits:
            memory: 2Gi
          requests:
            cpu: 500m
            memory: 2Gi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: data
          mountPath: /data
        - name: certs
          mountPath: /certs
          readOnly: true
      volumes:
      - name: certs
        projected:
          defaultMode: 288    # 0440
          sources:
          - secret:
              name: holdfast-certs
  # Volumes outlive their pods. Do not set `whenScaled: Delete`: a stop with 0 replicas would delete all data.
  volumeClaimTemplates:
  - metadata:
      name: data
      labels:
        app.kubernetes.io/name: holdfast
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests:
          storage: 100Gi    # Kubernetes does not allow a change later
