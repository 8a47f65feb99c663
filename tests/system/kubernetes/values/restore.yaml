clusterId: 0f1e2d3c4b5a69788796b4e2d1c0a3f5
formerClusterIds: ["5f3a0c1d2e4b69788796a5b4c3d2e1f0"]
firstStartUntil: "2026-12-26"
image: {repository: registry.example/tenure, tag: pinned}
replicas: 1
raft: {initialVoters: 1}
certManager: {enabled: true}
backup: {claimName: backups}
restore: {file: nightly.backup, keepTokens: true}
