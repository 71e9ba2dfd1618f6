# deploy/kubernetes without encryption, passwords and checks of privileges: kubectl apply -k deploy/kubernetes-insecure
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../kubernetes
patches:
- target:
    kind: StatefulSet
  patch: |
    - {op: test, path: /spec/template/spec/containers/0/env/0/name, value: HOLDFAST_CERTS_DIR}
    - {op: replace, path: /spec/template/spec/containers/0/env/0, value: {name: HOLDFAST_INSECURE, value: "true"}}
    - {op: replace, path: /spec/template/spec/containers/0/startupProbe/httpGet/scheme, value: HTTP}
    - {op: replace, path: /spec/template/spec/containers/0/livenessProbe/httpGet/scheme, value: HTTP}
    - {op: replace, path: /spec/template/spec/containers/0/readinessProbe/httpGet/scheme, value: HTTP}
    - {op: test, path: /spec/template/spec/containers/0/volumeMounts/1/name, value: certs}
    - {op: remove, path: /spec/template/spec/containers/0/volumeMounts/1}
    - {op: test, path: /spec/template/spec/volumes/0/name, value: certs}
    - {op: remove, path: /spec/template/spec/volumes}
- target:
    kind: ServiceMonitor
  patch: |
    - {op: remove, path: /spec/endpoints/0/scheme}
    - {op: remove, path: /spec/endpoints/0/tlsConfig}
