clusterId: 5f3a0c1d2e4b69788796a5b4c3d2e1f0
firstStartUntil: "2026-12-26"
image: {repository: registry.example/tenure, tag: pinned}
prometheusRule: {enabled: true, labels: {release: site-prometheus}}
backup: {enabled: true, claimName: backups, tokenSecret: backup-token, keep: 14, maxAgeHours: 50}
