# docs/guide/kubernetes.md has the procedures. `helm template` rejects unknown values and checks the
# chart's rules; `helm lint` does not fail on them. The API server checks sizes and schedules.

# Required. The cluster's id, 32 hexadecimal digits. With cert-manager, use the output of
# `openssl rand -hex 16`. With your own Secrets, use `cluster` in the tenure.toml of `tenure init`.
clusterId: ""

# After a restore: all earlier values of clusterId, oldest first, in quotes. Clients then keep their
# certificates and their CA, which is named after the first id. Never remove that id.
formerClusterIds: []

# Required. Until this time, the pods may create the cluster on empty volumes or in an empty schema.
# Afterwards they refuse, because an empty cluster would grant leases that are still held. Use a time
# in RFC 3339, or a date for the end of that day in UTC, at most 7 days ahead. It may stay set.
# The chart cannot check that limit: with a later time, a pod exits with 2, even if it has data.
# A pod that refuses to create the cluster exits with 3, or with 1 if it is the only voter.
firstStartUntil: ""

image:
  # Required. The repository to which you have pushed Tenure's image.
  repository: ""
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# The name of the workload and the Service, and the prefix of all other names. Default: the release's
# name, followed by "-tenure" unless it contains that word.
fullnameOverride: ""

# raft: a StatefulSet with a volume for each member. postgresql: a Deployment without volumes.
store: raft

# The number of server pods.
replicas: 3

raft:
  # The number of pods that create the cluster: 1, 3, 5 or 7. Pod N starts as member N.
  # With 1, the first start needs replicas: 1. If you scale below this number, lower it too; members
  # with data ignore it.
  initialVoters: 3
  # The member id of each pod that joins later, by the pod's number. With {"4": 7}, pod 4 was added as
  # member 7. For a pod that has lost its volume, prefer `successor`, which survives a rollback.
  memberIds: {}
  # Kubernetes does not let this change after the installation.
  storage:
    size: 4Gi
    # Default: the default StorageClass. It must provide block storage.
    className: ""

postgresql:
  # Required with store: postgresql. A Secret with the database's URL under the key `url`. Its other
  # keys, such as the database's CA, are files in /etc/tenure/postgresql.
  secretName: ""

certManager:
  # If false, you create the Secrets with the certificates.
  enabled: false
  # Your issuers for the client port and the peer port, such as {name: a, kind: ClusterIssuer}. They
  # must have different CAs, and must set ca.crt. Default: the chart creates a CA for each port.
  clientIssuer: {}
  peerIssuer: {}
  # Further names under which clients reach the servers.
  dnsNames: []

# To trust a second CA on a port, name a ConfigMap with all of that port's CAs under the key `ca.crt`.
# It replaces ca.crt of the Secrets, so it must include that CA. Servers reload it without a restart.
caBundles:
  # Each of these CAs can issue an operator's certificate. The chart's own clients trust them too.
  client: ""
  # Only for Raft.
  peer: ""

# Gives roles to service accounts, other JWTs, and certificates of your own CAs. The fields are those
# of docs/reference/bindings.md. A change restarts the pods one at a time. For example:
#   - {subject: "system:serviceaccount:prod:*", role: app, namespace: prod, name: "*"}
#   - {ca: /etc/tenure/bindings/site.crt, common_name: patroni, role: app-admin, namespace: db, name: patroni}
# For a service account without `keys`, the servers fetch the keys from this cluster's API server.
# `audience` then defaults to tenure, and `issuer` to https://kubernetes.default.svc.cluster.local.
bindings: []
# A ConfigMap with the CAs and JWKS files that `bindings` names. Its keys are files in /etc/tenure/bindings.
bindingsConfigMap: ""

# The Service for clients. Add an external name to the certificates, as with certManager.dnsNames.
service:
  # ClusterIP, NodePort or LoadBalancer. Default: ClusterIP.
  type: ""
  annotations: {}
  loadBalancerSourceRanges: []

# Serves etcd's API on port 2379 of the Services, and admits networkPolicy.clients to it. For clients
# outside Kubernetes, add etcd.client_urls to `settings`; for IPv6, add etcd.listen: "[::]:2379".
etcd:
  enabled: false

# Further server settings, such as {log.level: debug}. A change restarts the pods one at a time.
# A server refuses to start with a wrong setting.
# For IPv6, set listen to "[::]:7400" and peer.listen to "[::]:7401", and with PostgreSQL also
# peer.advertise to "[$(POD_IP)]:7401".
settings: {}

# Two servers never share a node.
placement:
  # The node label over whose values the servers are spread evenly. If your nodes have no such label,
  # set this to "", or the pods stay Pending.
  zoneLabel: topology.kubernetes.io/zone
  # The number of zones that count even while they have no node, as with an autoscaler.
  minZones: 1
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""

# There is no CPU limit, because throttling delays heartbeats and extends.
resources:
  requests: {cpu: 250m, memory: 256Mi}
  limits: {memory: 2Gi}

podAnnotations: {}

# Labels for all objects and pods. The members' volume claims do not get them, because their template
# is immutable.
commonLabels: {}
# Labels for all pods.
podLabels: {}

# Omits runAsUser, runAsGroup and fsGroup, so that OpenShift can assign them. Otherwise they are 65532.
openShift: false
# Fields of the security contexts of all pods, and of Tenure's containers. Each replaces the chart's
# field of that name. The defaults satisfy the Pod Security Standard `restricted`.
podSecurityContext: {}
securityContext: {}

# The account of all pods. Its token is mounted only in servers whose `bindings` need the API server.
# A sidecar can project one with extraVolumes.
serviceAccount:
  create: false
  # Default: the workload's name with `create`, and otherwise the namespace's default account.
  name: ""
  annotations: {}

# Additions to the server pods, in Kubernetes' own format. The first two apply to Tenure's container.
# A sidecar finds audit.jsonl in the volume `data`, or with PostgreSQL in `audit`.
extraEnv: []
extraVolumeMounts: []
extraVolumes: []
extraContainers: []
extraInitContainers: []

networkPolicy:
  enabled: false
  # The peers that may reach the client port, including Prometheus. The chart's own pods always may.
  # Default: all pods of this namespace.
  clients:
    - podSelector: {}

# Needs the Prometheus Operator. The job is named tenure/NAMESPACE/NAME, as the alerts expect.
podMonitor:
  enabled: false
  # The labels by which your Prometheus selects PodMonitors.
  labels: {}
  interval: 15s
  # A Secret with a token of the role `auditor` under the key `token`. Default: a client certificate
  # from cert-manager.
  tokenSecret: ""

# The alerts, for the Prometheus Operator. They cover every cluster that it scrapes, so with two releases each fires twice.
prometheusRule:
  enabled: false
  # The labels by which your Prometheus selects PrometheusRules.
  labels: {}

# A CronJob that writes POD.backup.
backup:
  enabled: false
  schedule: "17 3 * * *"
  # Required. Your PersistentVolumeClaim for the backups.
  claimName: ""
  # After a backup, deletes all but this many of the cluster's *.backup files. 0 deletes nothing.
  keep: 8
  # With prometheusRule, an alert fires if the last success is older. It needs kube-state-metrics.
  maxAgeHours: 26
  # A Secret with a token of the role `backup` under the key `token`. Default: a client certificate
  # from cert-manager.
  tokenSecret: ""

# A Job that restores a backup. Set these only for `helm template -s templates/restore.yaml`.
restore:
  # The backup's name in backup.claimName.
  file: ""
  # Keeps the bearer tokens, including those that were revoked after the backup.
  keepTokens: false

# A new member id for a pod that has lost its volume, such as {pod: 3, member: 6}. It overrides
# raft.memberIds. Set this only for `helm template -s templates/successor.yaml`.
successor: {}

# Two pods that compete for the lease example/leader, as a template for your own.
example:
  enabled: false
  # A Secret with the token of the app `example` under the key `token`.
  tokenSecret: tenure-example-token
