apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tenure
spec:
  template:
    spec:
      containers:
        - name: tenure
          env:
            # Kustomize moves these variables to the front, and POD must precede its uses.
            - name: POD
            - {name: TENURE_TLS_CERT, value: /etc/tenure-tls/tls.crt}
            - {name: TENURE_TLS_KEY, value: /etc/tenure-tls/tls.key}
            - {name: TENURE_PEER_TLS_CERT, value: /etc/tenure-tls/$(POD).crt}
          volumeMounts:
            - {name: certificates, mountPath: /etc/tenure-tls, readOnly: true}
            - {name: peer-keys, mountPath: /etc/tenure-pod/peer.key, subPathExpr: $(POD).key}
            - {mountPath: /etc/tenure-pod/server.key, $patch: delete}
      volumes:
        - name: certificates
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: tenure-server}
              - secret: {name: tenure-1-peer, items: [{key: tls.crt, path: tenure-1.crt}]}
              - secret: {name: tenure-2-peer, items: [{key: tls.crt, path: tenure-2.crt}]}
              - secret: {name: tenure-3-peer, items: [{key: tls.crt, path: tenure-3.crt}]}
        - name: peer-keys
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: tenure-1-peer, items: [{key: tls.key, path: tenure-1.key}]}
              - secret: {name: tenure-2-peer, items: [{key: tls.key, path: tenure-2.key}]}
              - secret: {name: tenure-3-peer, items: [{key: tls.key, path: tenure-3.key}]}
