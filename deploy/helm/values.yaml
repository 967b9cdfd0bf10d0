# See README.md for an overview, and docs/operations/kubernetes.md for the procedures.

# The image built from this repository's Dockerfile. The cluster must be able to pull it.
image: vivarium:2.0.0
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# The number of voters and of observers. Change them with `helm upgrade`, never with `kubectl scale`.
servers: 3
observers: 0

# The prefix of all resource names. Default: the release name. It cannot change after the install.
fullnameOverride: ""
clusterDomain: cluster.local
# How long the cluster's DNS caches a name. It limits how long a new pod waits until the other servers can reach it.
dnsCacheSeconds: 30

# Kubernetes does not allow changes to these values after the install.
storage:
  size: 10Gi
  # Empty selects the cluster's default storage class. Write latency depends on this disk's fsync latency.
  className: ""
  # A separate volume for the transaction log.
  log:
    enabled: false
    size: 10Gi
    className: ""

# Takes over the volumes of an existing ensemble with this number of voters, on the first install.
adoptServers: 0

# Uses the volume layout, the claim names and the pod names of Bitnami's chart; see docs/operations/bitnami.md.
bitnami:
  # It cannot change after the install.
  enabled: false
  minServerId: 1

# memoryLimit defaults to 90 % of this limit. Up to 60 % of that is reserved for buffers and garbage; see docs/internals/memory.md.
# Connections and watches also borrow what the tree does not use. Leave enough for the clients of a failed member.
resources:
  requests: { cpu: 250m, memory: 1Gi }
  limits: { memory: 1Gi }

# zoo.cfg settings; see docs/reference/configuration.md. A change restarts the pods one at a time.
# The probes, Services and NetworkPolicy follow clientPort, secureClientPort, admin.serverPort, metricsProvider.httpPort and httpsPort.
settings:
  tickTime: 2000
  initLimit: 10
  syncLimit: 5
  # Replaces a hung or partitioned leader after 2 seconds; see docs/operations/failure-detection.md.
  fastFailover: true
  autopurge.purgeInterval: 1
  4lw.commands.whitelist: srvr,ruok,mntr,conf,cons,hash,envi
  # On a node with idle cores, worker threads can handle the client connections; see docs/operations/io-threads.md.
  # ioThreads: 1
  # Prometheus scrapes this port, which serves nothing but /metrics.
  metricsProvider.className: org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider
  metricsProvider.httpPort: 7000
  # They let the superuser download and replace all data over HTTP. The backups and the console do not need them.
  admin.snapshot.enabled: false
  admin.restore.enabled: false

# Names of Secrets with confidential settings. Each key is a setting's name, such as ssl.keyStore.password.
secretSettings: []
# A Secret to mount at /secrets, for a JAAS file or key stores.
secretName: ""

auth:
  # A Secret whose key `password` is the password of the superuser, `super`. Default: generated in the Secret NAME-auth.
  existingSecret: ""

# The Secrets have the keys tls.crt, tls.key and ca.crt, as cert-manager writes them. Renewal needs no restart.
tls:
  client:
    # Enables TLS for clients, on port 2281.
    secretName: ""
    # Whether clients must present a certificate: need, want or none.
    clientAuth: need
    # Closes the plaintext client port.
    only: false
    # The client certificate of the chart's Jobs. Default: the one in secretName.
    jobSecretName: ""
    # The console's own certificate, from the client CA. All its callers share that identity, so grant it nothing.
    consoleSecretName: ""
  quorum:
    # Enables TLS between servers, and HTTPS for backups. Use a CA that signs no client certificates.
    secretName: ""

service:
  type: ClusterIP
  annotations: {}

# Restricts incoming connections, if the cluster's network plugin enforces NetworkPolicy.
# Each list holds NetworkPolicy peers, such as [{ podSelector: { matchLabels: { app: kafka } } }].
networkPolicy:
  enabled: true
  # Peers that may reach the client ports and the metrics port. Empty allows all.
  clientsFrom: []
  metricsFrom: []
  # Peers that may reach the admin port, the console, and the quorum and election ports. Empty allows none.
  adminFrom: []
  consoleFrom: []
  quorumFrom: []

# These need the Prometheus Operator. Set the labels that your Prometheus selects.
metrics:
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
  prometheusRule:
    enabled: false
    # The age of the last backup at which an alert fires.
    maxBackupAgeSeconds: 93600
    labels: {}

# The web console and the REST API, in the Deployment NAME-console. With client TLS, set tls.client.consoleSecretName.
console:
  enabled: false
  # read or write. The REST API can always write; only ACLs restrict it.
  mode: read
  port: 9998
  # If false, only `kubectl port-forward` reaches the console. If true, the Service NAME-console does too.
  expose: false
  # Node.js derives the heap limit from the memory limit.
  resources:
    requests: { cpu: 50m, memory: 128Mi }
    limits: { memory: 512Mi }

backup:
  enabled: false
  schedule: "*/15 * * * *"
  # The destination: either a PersistentVolumeClaim, or a URL such as s3://bucket/prefix.
  existingClaim: ""
  url: ""
  # Retention: a number of days, such as 14d, or a number of full backups.
  keep: 14d
  # The interval between full backups. Other runs add only the new transactions.
  fullEvery: 1d
  # A Secret whose key `key` encrypts the backups.
  keySecretName: ""
  timeoutSeconds: 3600
  # The Job loads each backup to verify it, so it needs as much memory as a server. Default: `resources`.
  resources: {}

# Starts a new release from a backup. It has no effect once the release has data.
restore:
  # A URL such as s3://bucket/prefix, or a directory in existingClaim. The chart names that directory after the old release.
  from: ""
  existingClaim: ""
  # A time or a zxid. Default: the latest state.
  at: ""
  # The name of one backup, from `vivarium backup list`.
  backup: ""
  keySecretName: ""

# Access to S3-compatible storage, for backup and restore.
s3:
  # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Not needed with a workload identity.
  secretName: ""
  # Empty selects Amazon S3.
  endpoint: ""
  region: ""
  # A Secret whose key ca.crt has the CA of the endpoint.
  caSecretName: ""

maintenance:
  # Pods that wait in their init container at their next start, such as [zk-1], or [all].
  pods: []

# The Jobs that change the membership.
jobs:
  # Keep this below Helm's --timeout, which defaults to five minutes.
  timeoutSeconds: 240
  # Login options for servers that require authentication, such as [--user, admin, --password-file, /secrets/admin].
  loginArgs: []
  # These annotations also apply to the backup and test pods. Use them to disable sidecar injection.
  podAnnotations: {}
  resources:
    requests: { cpu: 50m, memory: 128Mi }
    limits: { memory: 256Mi }

# Annotations for the ServiceAccounts of the servers and of the backup Job, for example for a workload identity.
serviceAccount:
  annotations: {}

# Spreads the voters over nodes and over zones: soft (where possible), hard (or leave the pod pending) or none.
podAntiAffinity: soft
zoneSpread: soft
# A podAntiAffinity here replaces the one above.
affinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""

podDisruptionBudget:
  enabled: true

# On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }

probes:
  # Allows 30 minutes for loading the data.
  startup: { periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 900 }
  liveness: { periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6 }
  readiness: { periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 3 }
# How long a rolling update waits after a pod is ready, before it stops the next one. Keep it above dnsCacheSeconds if
# clients list the pods' names, which would otherwise all be stale at once. Clients of the Service do not need it.
minReadySeconds: 35
# How long a stopping server keeps serving, so that the Service no longer routes to it when its clients reconnect.
preStopSeconds: 3
# A stopping server moves its clients to the others within the rest of this time. Allow 1 second per 100 clients of a server.
terminationGracePeriodSeconds: 60

# Additions to the server pods. extraEnv and extraVolumeMounts apply to the containers `prepare` and `vivarium`.
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
initContainers: []
sidecars: []
podLabels: {}
podAnnotations: {}

# Additions to all resources.
commonLabels: {}
commonAnnotations: {}
