# The image built from this repository's Dockerfile. The cluster must be able to pull it.
image: vivarium:0.1.0
imagePullSecrets: []

# The ensemble size. Set it before the first install; see docs/operations/deploy.md.
servers: 3
clusterDomain: cluster.local

storage:
  size: 10Gi
  # Empty selects the cluster's default storage class. Write latency depends on this disk's fsync latency.
  className: ""

# memoryLimit defaults to 90 % of this limit. Up to 60 % of that is reserved for buffers and garbage; see docs/internals/memory.md.
resources:
  requests: { cpu: 250m, memory: 1Gi }
  limits: { memory: 1Gi }

# zoo.cfg settings. Quote numeric values.
settings:
  tickTime: "2000"
  initLimit: "10"
  syncLimit: "5"
  autopurge.purgeInterval: "1"
  4lw.commands.whitelist: srvr,ruok,mntr,conf,cons,dump,hash,envi
  # Prometheus scrapes this port, which serves nothing but /metrics.
  metricsProvider.className: org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider
  metricsProvider.httpPort: "7000"
  # Restrict the ACL of / before you enable these. Backups over HTTP and node history need the first.
  admin.snapshot.enabled: "false"
  admin.restore.enabled: "false"

# Closes the admin, quorum and election ports to other pods, if the cluster's network plugin enforces NetworkPolicy.
networkPolicy:
  enabled: true
  # Peers that may reach the admin port, such as [{ podSelector: { matchLabels: { app: backup } } }].
  adminFrom: []
  # Peers that may reach the quorum and election ports, such as the servers that you migrate from.
  quorumFrom: []

# A Secret to mount at /secrets, for key stores and a JAAS file.
secretName: ""

nodeSelector: {}
tolerations: []
