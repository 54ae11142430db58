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

# What Kubernetes does with a pod that it can't spread evenly: DoNotSchedule or ScheduleAnyway.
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

driver:
  replicas: 2
  resources:
    requests: {cpu: 100m, memory: 128Mi}

etcd:
  # Client URLs of an etcd that you run. If there are none, the chart runs three members.
  endpoints: []
  # A secret with ca.crt, tls.crt and tls.key, of an authority that signs for nothing but etcd.
  tlsSecret: ""
  storage: 8Gi
  storageClass: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}
