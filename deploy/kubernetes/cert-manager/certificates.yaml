# Replace CLUSTER_ID with the setting `cluster` in the members' configuration. The DNS names assume
# the namespace `tenure`. The keys never change, because a running pod does not see a new peer key.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: tenure-client-ca
spec:
  ca: {secretName: tenure-client-ca}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: tenure-peer-ca
spec:
  ca: {secretName: tenure-peer-ca}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: tenure-server
spec:
  secretName: tenure-server
  issuerRef: {name: tenure-client-ca}
  dnsNames: [tenure.tenure.svc, "*.tenure-peers.tenure.svc", localhost]
  usages: [digital signature, server auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
  # 45 days. A member warns from 30 days before the expiry.
  renewBefore: 1080h
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: tenure-1-peer
spec:
  secretName: tenure-1-peer
  issuerRef: {name: tenure-peer-ca}
  uris: ["tenure://CLUSTER_ID/member/1"]
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
  renewBefore: 1080h
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: tenure-2-peer
spec:
  secretName: tenure-2-peer
  issuerRef: {name: tenure-peer-ca}
  uris: ["tenure://CLUSTER_ID/member/2"]
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
  renewBefore: 1080h
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: tenure-3-peer
spec:
  secretName: tenure-3-peer
  issuerRef: {name: tenure-peer-ca}
  uris: ["tenure://CLUSTER_ID/member/3"]
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
  renewBefore: 1080h
