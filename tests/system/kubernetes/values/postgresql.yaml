clusterId: 5f3a0c1d2e4b69788796a5b4c3d2e1f0
firstStartUntil: "2026-12-26T12:00:00Z"
image: {repository: registry.example/tenure, tag: pinned}
fullnameOverride: leases
store: postgresql
replicas: 2
postgresql: {secretName: database}
certManager:
  enabled: true
  clientIssuer: {name: clients, kind: ClusterIssuer}
  peerIssuer: {name: peers}
  dnsNames: [leases.example]
