{{/* The parts of a server pod that both stores share. */}}

{{- define "tenure.serverMetadata" -}}
labels:
  {{- include "tenure.podLabels" (list . "server") | nindent 2 }}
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
{{- $settings = mergeOverwrite $settings (last .) }}
{{- with $root.Values.formerClusterIds }}
  {{- $_ := set $settings "tls.former_clusters" (join "," .) }}
{{- end }}
{{- if ($root.Values.etcd).enabled }}
  {{- $_ := set $settings "etcd.listen" "0.0.0.0:2379" }}
  {{- /* By default, the member list would have the pods' addresses, which no certificate names. */}}
  {{- if eq $root.Values.store "postgresql" }}
    {{- $_ := set $settings "etcd.client_urls" (printf "https://%s:2379" (include "tenure.serviceHost" $root)) }}
  {{- end }}
{{- end }}
{{- if $root.Values.bindings }}
  {{- $_ := set $settings "auth.bindings" (include "tenure.bindings" $root) }}
  {{- /* These servers have no data folder, and their root is read-only. */}}
  {{- if eq $root.Values.store "postgresql" }}
    {{- $_ := set $settings "auth.keys_cache" "/var/lib/tenure" }}
  {{- end }}
{{- end }}
{{- range $port, $_ := include "tenure.caBundles" $root | fromYaml }}
  {{- $key := eq $port "client" | ternary "tls.client_ca" "peer.tls.ca" }}
  {{- $_ := set $settings $key (printf "/etc/tenure/%s-cas/ca.crt" $port) }}
{{- end }}
{{- $settings = mergeOverwrite $settings $root.Values.settings }}
{{- $taken := list "POD" "TENURE_MEMBER" "TENURE_PEER_VOTERS" "TENURE_PEER_JOIN" "TENURE_PEER_TLS_CERT" "TENURE_PEER_TLS_KEY" "TENURE_STORE_URL" }}
{{- range $key, $_ := $settings }}
  {{- $taken = append $taken (print "TENURE_" ($key | replace "." "_" | upper)) }}
{{- end }}
{{- /* These come first, so that a setting can refer to them. */}}
{{- range $root.Values.extraEnv }}
  {{- if has .name $taken }}
    {{- fail (printf "extraEnv has %s, which the chart or `settings` already sets: remove it" .name) }}
  {{- end }}
- {{ toJson . }}
{{- end }}
{{- range $key, $value := $settings }}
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
  {{- if (.Values.etcd).enabled }}
  - {name: etcd, containerPort: 2379}
  {{- end }}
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

{{/* The spec of a Raft member's PersistentVolumeClaim. */}}
{{- define "tenure.dataClaim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.raft.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ quote .Values.raft.storage.size }}}
{{- end }}
