{{/* The parts of a server pod that both stores share. */}}

{{- define "tenure.serverMetadata" -}}
labels:
  {{- include "tenure.selector" (list . "server") | nindent 2 }}
{{- with .Values.podAnnotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "tenure.placement" -}}
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels:
            {{- include "tenure.selector" (list . "server") | nindent 12 }}
{{- with .Values.placement }}
{{- if .zoneLabel }}
topologySpreadConstraints:
  - topologyKey: {{ quote .zoneLabel }}
    maxSkew: 1
    minDomains: {{ .minZones }}
    whenUnsatisfiable: DoNotSchedule
    # A zone still counts while its nodes are cordoned, so its server waits for them.
    nodeTaintsPolicy: Ignore
    labelSelector:
      matchLabels:
        {{- include "tenure.selector" (list $ "server") | nindent 8 }}
{{- end }}
{{- range $field, $value := pick . "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes (list $ SETTINGS), where SETTINGS are those of the store. */}}
{{- define "tenure.serverVariables" -}}
{{- $root := first . -}}
{{- $settings := dict
  "cluster" $root.Values.clusterId
  "listen" "0.0.0.0:7400"
  "peer.listen" "0.0.0.0:7401"
  "audit.file" "/var/lib/tenure/audit.jsonl"
  "log.format" "json"
-}}
{{- range $key, $value := mergeOverwrite $settings (last .) $root.Values.settings }}
{{- /* Helm reads numbers as floats, and would print 1000000 as 1e+06. */}}
- name: TENURE_{{ $key | replace "." "_" | upper }}
  value: {{ kindIs "float64" $value | ternary (int64 $value) $value | quote }}
{{- end }}
{{- end }}

{{- define "tenure.serverContainer" -}}
{{ include "tenure.container" . }}
{{- /* A sole initial voter asks no other member. After a loss of its volume, it would form a second cluster. */}}
{{- if and (eq .Values.store "raft") (eq (int .Values.raft.initialVoters) 1) (gt (int .Values.replicas) 1) }}
args: [serve]
{{- else }}
args: [serve, --first-start-until, {{ quote .Values.firstStartUntil }}]
{{- end }}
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
resources: {{ toJson .Values.resources }}
{{- end }}
