clusterId: 5f3a0c1d2e4b69788796a5b4c3d2e1f0
firstStartUntil: "2026-12-26"
image: {repository: registry.example/tenure, tag: pinned, pullPolicy: Always, pullSecrets: [registry]}
store: raft
replicas: 3
raft:
  initialVoters: 3
  memberIds: {"3": 6}
  storage: {size: 8Gi, className: fast}
settings: {log.level: debug}
placement:
  zoneLabel: example.org/rack
  minZones: 3
  nodeSelector: {pool: a}
  tolerations: [{operator: Exists}]
  priorityClassName: high
resources:
  requests: {cpu: 500m, memory: 512Mi}
  limits: {memory: 1Gi}
podAnnotations: {example.org/team: platform}
networkPolicy:
  enabled: true
  clients: [{podSelector: {matchLabels: {app: billing}}}]
podMonitor: {enabled: true, labels: {release: prometheus}, interval: 30s, tokenSecret: auditor-token}
backup: {enabled: true, schedule: "0 4 * * *", claimName: backups, tokenSecret: backup-token}
example: {enabled: true, tokenSecret: example-token}
