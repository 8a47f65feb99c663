{{- if .Values.podMonitor.enabled }}
{{- $name := include "tenure.name" . }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- $metadata := include "tenure.metadata" (list . "metrics" $name) | fromYaml }}
  {{- mergeOverwrite $metadata (dict "labels" .Values.podMonitor.labels) | toYaml | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "tenure.selector" (list . "server") | nindent 6 }}
  podMetricsEndpoints:
    - port: client
      path: /metrics
      scheme: https
      interval: {{ quote .Values.podMonitor.interval }}
      relabelings:
        # The alerts and the Grafana dashboard expect a job for each cluster that starts with "tenure".
        - {action: replace, targetLabel: job, replacement: tenure/{{ .Release.Namespace }}/{{ $name }}}
      tlsConfig:
        # Prometheus connects to the pod's address, which no certificate names.
        serverName: {{ include "tenure.serviceHost" . }}
        ca:
          {{- with (.Values.caBundles).client }}
          configMap: {name: {{ quote . }}, key: ca.crt}
          {{- else }}
          secret: {name: {{ include "tenure.caSecret" . }}, key: ca.crt}
          {{- end }}
      {{- if not .Values.podMonitor.tokenSecret }}
        cert:
          secret: {name: {{ $name }}-metrics, key: tls.crt}
        keySecret: {name: {{ $name }}-metrics, key: tls.key}
      {{- else }}
      authorization:
        credentials: {name: {{ quote .Values.podMonitor.tokenSecret }}, key: token}
      {{- end }}
{{- end }}
