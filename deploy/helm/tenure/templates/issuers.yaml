{{- /* A CA for each port that has no given issuer. With PostgreSQL, the peer port needs none. */}}
{{- if .Values.certManager.enabled }}
{{- range $port := eq .Values.store "raft" | ternary (list "client" "peer") (list "client") }}
{{- if not (get $.Values.certManager (print $port "Issuer")) }}
{{- $name := printf "%s-%s-ca" (include "tenure.name" $) $port }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "tenure.metadata" (list $ "ca" (print $name "-root")) | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "tenure.metadata" (list $ "ca" $name) | nindent 2 }}
spec:
  secretName: {{ $name }}
  issuerRef: {name: {{ $name }}-root}
  isCA: true
  # A restore must not rename the CA, or clients would no longer trust it.
  commonName: tenure {{ $.Values.formerClusterIds | default (list $.Values.clusterId) | first }} {{ $port }} CA
  # Ten years. The key stays, so that the certificates that it has signed remain valid.
  duration: 87600h
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "tenure.metadata" (list $ "ca" $name) | nindent 2 }}
spec:
  ca: {secretName: {{ $name }}}
{{- end }}
{{- end }}
{{- end }}
