{{- $name := include "tenure.name" . -}}
# Leads clients to any ready server.
apiVersion: v1
kind: Service
metadata:
  {{- include "tenure.metadata" (list . "server" $name) | nindent 2 }}
  {{- with (.Values.service).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- with (.Values.service).type }}
  type: {{ . }}
  {{- end }}
  {{- with (.Values.service).loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "tenure.selector" (list . "server") | nindent 4 }}
  ports:
    - {name: client, port: 7400, targetPort: client}
    {{- if (.Values.etcd).enabled }}
    - {name: etcd, port: 2379, targetPort: etcd}
    {{- end }}
{{- if eq .Values.store "raft" }}
---
# Gives each pod a stable name.
apiVersion: v1
kind: Service
metadata:
  {{- include "tenure.metadata" (list . "server" (print $name "-peers")) | nindent 2 }}
spec:
  clusterIP: None
  # The members must find each other before they can become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "tenure.selector" (list . "server") | nindent 4 }}
  ports:
    - {name: client, port: 7400, targetPort: client}
    {{- if (.Values.etcd).enabled }}
    - {name: etcd, port: 2379, targetPort: etcd}
    {{- end }}
    - {name: peer, port: 7401, targetPort: peer}
{{- end }}
