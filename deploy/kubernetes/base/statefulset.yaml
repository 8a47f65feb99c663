apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tenure
spec:
  serviceName: tenure-peers
  replicas: 3
  # Member ids start at 1.
  ordinals: {start: 1}
  # No member is ready without a quorum, so the pods cannot wait for each other.
  podManagementPolicy: Parallel
  # Gives holders time to extend their leases between two restarts of a rolling update.
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: tenure}
  template:
    metadata:
      labels: {app.kubernetes.io/name: tenure}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # By default, each mount would make the data folder and its files group-writable.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: tenure}
      # The preStop hook, and then the default of 30 s.
      terminationGracePeriodSeconds: 40
      containers:
        - name: tenure
          image: tenure
          args: [serve]
          # Kubernetes 1.31 ignores minReadySeconds here, and deletes a pod as soon as the previous one
          # is ready. The member keeps serving during this hook, which provides the same pause.
          lifecycle:
            preStop:
              sleep: {seconds: 10}
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - {name: TENURE_CONFIG, value: /etc/tenure-pod/tenure.toml}
            - {name: TENURE_DATA, value: /var/lib/tenure/data}
            - {name: TENURE_AUDIT_FILE, value: /var/lib/tenure/audit.jsonl}
            - {name: TENURE_LOG_FORMAT, value: json}
            - {name: TENURE_TLS_CERT, value: /etc/tenure/$(POD).server.crt}
            - {name: TENURE_TLS_KEY, value: /etc/tenure-pod/server.key}
            - {name: TENURE_TLS_CLIENT_CA, value: /etc/tenure/client-ca.crt}
            - {name: TENURE_PEER_TLS_CERT, value: /etc/tenure/$(POD).peer.crt}
            - {name: TENURE_PEER_TLS_KEY, value: /etc/tenure-pod/peer.key}
            - {name: TENURE_PEER_TLS_CA, value: /etc/tenure/peer-ca.crt}
          ports:
            - {name: client, containerPort: 7400}
            - {name: peer, containerPort: 7401}
          startupProbe:
            httpGet: {path: /healthz, port: client, scheme: HTTPS}
            periodSeconds: 2
            # Six minutes, which is longer than the setting start.within.
            failureThreshold: 180
          livenessProbe:
            httpGet: {path: /healthz, port: client, scheme: HTTPS}
            timeoutSeconds: 10
          readinessProbe:
            httpGet: {path: /readyz, port: client, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
          # There is no CPU limit, because throttling delays heartbeats and extends.
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/tenure}
            - {name: public, mountPath: /etc/tenure, readOnly: true}
            # All pods have the same volumes, so each mounts only its own files from `members`.
            # Kubernetes does not update such files, so a new key needs a restart.
            - {name: members, mountPath: /etc/tenure-pod/tenure.toml, subPathExpr: $(POD).toml, readOnly: true}
            - {name: members, mountPath: /etc/tenure-pod/server.key, subPathExpr: $(POD).server.key, readOnly: true}
            - {name: members, mountPath: /etc/tenure-pod/peer.key, subPathExpr: $(POD).peer.key, readOnly: true}
      volumes:
        - name: members
          secret: {secretName: tenure-members, defaultMode: 0440}
        # The certificates, which Kubernetes updates in a running pod. Add lines for more than 9 pods.
        - name: public
          secret:
            secretName: tenure-members
            defaultMode: 0440
            # Skips the files of pods that do not exist.
            optional: true
            items:
              - {key: client-ca.crt, path: client-ca.crt}
              - {key: peer-ca.crt, path: peer-ca.crt}
              - {key: tenure-1.server.crt, path: tenure-1.server.crt}
              - {key: tenure-1.peer.crt, path: tenure-1.peer.crt}
              - {key: tenure-2.server.crt, path: tenure-2.server.crt}
              - {key: tenure-2.peer.crt, path: tenure-2.peer.crt}
              - {key: tenure-3.server.crt, path: tenure-3.server.crt}
              - {key: tenure-3.peer.crt, path: tenure-3.peer.crt}
              - {key: tenure-4.server.crt, path: tenure-4.server.crt}
              - {key: tenure-4.peer.crt, path: tenure-4.peer.crt}
              - {key: tenure-5.server.crt, path: tenure-5.server.crt}
              - {key: tenure-5.peer.crt, path: tenure-5.peer.crt}
              - {key: tenure-6.server.crt, path: tenure-6.server.crt}
              - {key: tenure-6.peer.crt, path: tenure-6.peer.crt}
              - {key: tenure-7.server.crt, path: tenure-7.server.crt}
              - {key: tenure-7.peer.crt, path: tenure-7.peer.crt}
              - {key: tenure-8.server.crt, path: tenure-8.server.crt}
              - {key: tenure-8.peer.crt, path: tenure-8.peer.crt}
              - {key: tenure-9.server.crt, path: tenure-9.server.crt}
              - {key: tenure-9.peer.crt, path: tenure-9.peer.crt}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 4Gi}
