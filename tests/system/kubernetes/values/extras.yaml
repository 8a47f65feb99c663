clusterId: 5f3a0c1d2e4b69788796a5b4c3d2e1f0
firstStartUntil: "2026-12-26"
image: {repository: registry.example/tenure, tag: pinned}
caBundles: {client: client-cas, peer: peer-cas}
bindings:
  - {subject: "system:serviceaccount:prod:*", role: app, namespace: prod, name: "*"}
  - {ca: /etc/tenure/bindings/site.crt, common_name: patroni, role: app-admin, namespace: db, name: patroni}
bindingsConfigMap: site-files
service:
  type: LoadBalancer
  annotations: {example.org/scheme: internal}
  loadBalancerSourceRanges: [192.0.2.0/24]
etcd: {enabled: true}
commonLabels: {example.org/team: platform}
podLabels: {example.org/tier: critical}
openShift: true
podSecurityContext: {fsGroupChangePolicy: Always}
securityContext: {seLinuxOptions: {level: "s0:c1,c2"}}
serviceAccount: {create: true, name: lease-servers, annotations: {example.org/role: lease-role}}
extraEnv: [{name: SITE, value: north}]
extraVolumeMounts: [{name: scratch, mountPath: /scratch}]
extraVolumes: [{name: scratch, emptyDir: {}}]
extraContainers: [{name: shipper, image: registry.example/shipper}]
extraInitContainers: [{name: warmup, image: registry.example/warmup}]
successor: {pod: 3, member: 6}
