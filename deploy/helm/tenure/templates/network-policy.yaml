{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "tenure.metadata" (list . "server" (include "tenure.name" .)) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "tenure.selector" (list . "server") | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: peer}]
      from:
        - podSelector:
            matchLabels:
              {{- include "tenure.selector" (list . "server") | nindent 14 }}
    - ports:
        - port: client
        {{- if (.Values.etcd).enabled }}
        - port: etcd
        {{- end }}
      # This list is never empty, because an empty list admits everyone.
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: tenure
              app.kubernetes.io/instance: {{ quote .Release.Name }}
        {{- range .Values.networkPolicy.clients }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
