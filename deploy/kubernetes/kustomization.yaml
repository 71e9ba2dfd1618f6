# Three secure nodes of Holdfast: kubectl apply -k deploy/kubernetes
# They need the Secret holdfast-certs. The objects are those of deploy/helm/holdfast; docs/operate/kubernetes.md explains them.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- services.yaml
- poddisruptionbudget.yaml
- networkpolicy.yaml
- rbac.yaml
- zone.yaml    # in another namespace than `default`, replace that word in this file
- statefulset.yaml
# - servicemonitor.yaml    # needs the Prometheus Operator
images:
- name: holdfast
  newName: localhost/holdfast    # the registry and name to which you pushed the image
  newTag: 0.6.0
