# docs/operate/kubernetes.md explains these values. A namespace holds one cluster, and its objects are named holdfast.

# The image that you built from deploy/Dockerfile, and the names of Secrets for its registry.
image: localhost/holdfast:0.6.0
imagePullSecrets: []

# The number of nodes: 3 or more, or 0 to stop the cluster. Surplus nodes decommission themselves before they stop.
replicas: 3

# The node takes its caches, the memory for queries and its threads from these limits.
resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    memory: 2Gi

# The volume of each node. Kubernetes does not allow a change after the installation.
storage:
  size: 100Gi
  className: ""    # empty: the default class

tls:
  # false: no encryption, no passwords, no checks of privileges.
  enabled: true
  # A Secret with ca.crt, node.crt and node.key (or tls.crt and tls.key). `holdfast sql` in a pod also needs client.root.crt
  # and client.root.key.
  secretName: holdfast-certs
  certManager:
    # cert-manager makes an authority for this cluster, that Secret, and the certificate of root.
    enabled: false
    # Further names under which clients reach the cluster.
    dnsNames: []

# Rules for logins, for example for single sign-on.
logins:
  # A ConfigMap with the entry `pg_hba.conf`. The nodes find its other entries in /logins. Empty: the default rules.
  configMapName: ""

# Encryption at rest. Choose it at the installation: a volume is encrypted from its first start, or never.
encryption:
  # A Secret with the entry `key`. Empty: no encryption.
  secretName: ""
  # To change the key, put the name of a new Secret above, and that of the present one here.
  oldSecretName: ""

# Secrets by name. The entry KEY of these Secrets is the secret sql/KEY or node/KEY. Changed entries apply without a restart.
secrets:
  # For statements: passphrases, the keys of buckets, the passwords of subscriptions. A superuser can read them.
  sql: ""
  # For flags in extraArgs, such as --audit-store.
  node: ""

# A schedule that backs up the whole cluster. Leave it off in a new cluster until you have restored into that.
backup:
  # A Secret with the entries `url` and `passphrase`. Empty: the chart makes no schedule.
  secretName: ""
  # false: the backups are not encrypted, and the Secret needs no passphrase.
  encrypted: true
  recurring: "@every 10s"
  fullBackup: "@daily"    # or always
  retention: 14 days    # empty: nothing is deleted

# A primary cluster and its standby, with one installation at each site.
standby:
  # A Secret with the entry `passphrase`, and one with the URL of each site's backups, under the name of that site.
  secretName: ""
  site: east
  otherSite: west
  # What this cluster is now: primary or standby. Change it after a switchover; the chart switches nothing.
  role: primary
  # How far a standby stays behind, such as 1h.
  delay: ""

# The directory of nodelocal:// URLs. Backups to a bucket need none.
externalIo:
  # Such as /data/external, on the volume of each node. Empty: none.
  dir: ""
  # A PersistentVolumeClaim with ReadWriteMany that all pods mount there.
  claimName: ""

# One database across several Kubernetes clusters, with one installation in each. All pods must reach each other.
multiCluster:
  # The name under which all clusters find the Service holdfast-nodes of this one, such as holdfast-nodes.db.svc.eu.example.
  domain: ""
  # That name of each installation, in the same order everywhere. The first one creates the database.
  domains: []

# The region and zone of the Kubernetes node are the locality. This needs a ClusterRole that may get nodes.
zoneAsLocality: true
# required: never two pods on one machine. preferred: only if no other machine has room.
antiAffinity: preferred
nodeSelector: {}
tolerations: []
# A PriorityClass that exists, so that other pods do not evict the nodes.
priorityClassName: ""

serviceAccount:
  # For example the role of a cloud, with which the nodes reach a bucket under AUTH=implicit.
  annotations: {}
# These are added to the pods of the nodes.
podAnnotations: {}
podLabels: {}

# The longest time for a pod to stop. A restart needs less than a minute, and up to five more while a quorum needs the
# node (--drain-quorum-timeout). A scale-in moves all data of the node.
terminationGracePeriodSeconds: 3600

# With postgresql-18, sessions see the version number, the system tables and the isolation levels of PostgreSQL 18.
compatibility: ""

# Further flags of `holdfast start`, such as --log-json.
extraArgs: []
# Further variables and volumes of the nodes, written as in a pod.
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

networkPolicy:
  # Only the nodes reach the rpc port. The lists have the peers of a NetworkPolicy; an empty one closes its port.
  enabled: true
  rpcFrom: []    # the nodes in other Kubernetes clusters, such as an ipBlock
  sqlFrom:
  - podSelector: {}    # all pods of this namespace
  httpFrom:
  - namespaceSelector: {}    # all pods, because Prometheus usually has its own namespace

serviceMonitor:
  # Needs the Prometheus Operator.
  enabled: false
  # The labels by which your Prometheus selects ServiceMonitors.
  labels: {}
