# Gives each pod a stable name: tenure-N.tenure-peers.NAMESPACE.svc.
apiVersion: v1
kind: Service
metadata:
  name: tenure-peers
spec:
  clusterIP: None
  # The members must find each other before they can become ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: tenure}
  ports:
    - {name: client, port: 7400, targetPort: client}
    - {name: peer, port: 7401, targetPort: peer}
---
# Leads clients to any ready member.
apiVersion: v1
kind: Service
metadata:
  name: tenure
spec:
  selector: {app.kubernetes.io/name: tenure}
  ports:
    - {name: client, port: 7400, targetPort: client}
