# deployments/manual/containers.md describes this chart. Set tls.secret or allow: it renders nothing without them.

image:
  repository: zankv
  tag: "" # the chart's appVersion if empty
  pullSecrets: []

# The cluster's name in events and certificates. It never changes.
clusterId: dc-a
clusterDomain: cluster.local

tls:
  # A secret with ca.crt, tls.crt and tls.key. With it, all ports require TLS.
  secret: ""

# Networks whose clients need no password, such as [10.244.0.0/16], or "all". Without TLS it must cover the pods,
# and everybody in it has the operator's rights.
allow: []

# A job creates these unless they exist. It changes and deletes none.
namespaces:
  - name: default
    port: 16379
    partitions: 1
    replicas: 3
    passwordSecret: "" # a secret with the key "password"
    sentinelPort: 0 # 0: none

# For all pods.
nodeSelector: {}
tolerations: []
serviceAccount:
  name: "" # an existing account; without one the chart creates its own
  annotations: {}

# What Kubernetes does with a pod that it can't spread evenly: DoNotSchedule or ScheduleAnyway. With DoNotSchedule
# for machines, the data nodes and etcd each need three machines.
spread:
  machines: DoNotSchedule
  zones: ScheduleAnyway # DoNotSchedule needs machines with the label topology.kubernetes.io/zone

node:
  replicas: 3
  storage: 20Gi
  storageClass: ""
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {memory: 2Gi} # the node sizes its caches by this
  config: {} # further keys of node.json
  stopDelaySeconds: 5 # a pod that stops serves for this long, while the service stops sending it clients

driver:
  replicas: 2
  resources:
    requests: {cpu: 100m, memory: 128Mi}

etcd:
  # Client URLs of an etcd that you run. If there are none, the chart runs three members.
  endpoints: []
  # A secret with ca.crt, tls.crt and tls.key, of an authority that signs for nothing but etcd.
  tlsSecret: ""
  # "existing" lets a member with an empty volume join, after zankv etcd replace. It restarts no pod.
  clusterState: new
  storage: 8Gi
  storageClass: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}

# A nightly backup of each namespace, to the volume claim or the bucket. Without either there is none.
backup:
  claim: "" # an existing PersistentVolumeClaim
  bucket: "" # s3://BUCKET/PREFIX
  envSecret: "" # a secret with variables, such as AWS_ACCESS_KEY_ID
  schedule: "30 4 * * *" # in UTC
  keep: 7d
  overdueAfter: 48h
  qps: 20000
  options: [] # further options of backup
  resources:
    requests: {cpu: 100m, memory: 256Mi}

# Each syncer has a name and a config with the keys of zankv-cdc sync --config. Give its source or its target:
# the other one is this cluster. Optional: replicas (2), tlsSecret (tls.secret), envSecret, resources.
syncers: []
