{{- if eq .Values.store "postgresql" }}
{{- $name := include "tenure.name" . }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "tenure.metadata" (list . "server" $name) | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  # An additional pod would need an additional node.
  strategy:
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  # Gives holders time to extend their leases between two restarts of a rolling update.
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "tenure.selector" (list . "server") | nindent 6 }}
  template:
    metadata:
      {{- include "tenure.serverMetadata" . | nindent 6 }}
    spec:
      {{- include "tenure.pod" . | nindent 6 }}
      {{- include "tenure.placement" . | nindent 6 }}
      containers:
        - {{- include "tenure.serverContainer" . | nindent 10 }}
          env:
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: TENURE_STORE_URL
              valueFrom:
                secretKeyRef: {name: {{ quote .Values.postgresql.secretName }}, key: url}
            {{- include "tenure.serverVariables" (list . (dict
              "peer.advertise" "$(POD_IP):7401"
              "tls.cert" "/etc/tenure/tls/tls.crt"
              "tls.key" "/etc/tenure/tls/tls.key"
              "tls.client_ca" "/etc/tenure/tls/ca.crt"
            )) | trim | nindent 12 }}
          volumeMounts:
            - {name: audit, mountPath: /var/lib/tenure}
            - {name: tls, mountPath: /etc/tenure/tls, readOnly: true}
            - {name: postgresql, mountPath: /etc/tenure/postgresql, readOnly: true}
            {{- with include "tenure.bindingMounts" . }}{{ indent 12 . }}{{ end }}
            {{- with include "tenure.extraMounts" . }}{{ indent 12 . }}{{ end }}
      {{- with include "tenure.extraContainers" . }}{{ indent 6 . }}{{ end }}
      volumes:
        {{- with include "tenure.bindingVolumes" . }}{{ indent 8 . }}{{ end }}
        {{- with include "tenure.extraVolumes" . }}{{ indent 8 . }}{{ end }}
        - name: audit
          emptyDir: {}
        - name: tls
          secret: {secretName: {{ $name }}-server, defaultMode: 0440}
        - name: postgresql
          secret: {secretName: {{ quote .Values.postgresql.secretName }}, defaultMode: 0440}
{{- end }}
