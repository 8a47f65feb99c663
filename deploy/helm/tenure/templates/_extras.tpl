{{/* A site's additions to the server pods of both stores. */}}

{{/* The ConfigMap of each port that has a CA bundle. With PostgreSQL, the peer port has no CA. */}}
{{- define "tenure.caBundles" -}}
{{- range $port, $name := .Values.caBundles }}
{{- if and $name (or (eq $port "client") (eq $.Values.store "raft")) }}
{{ $port }}: {{ quote $name }}
{{- end }}
{{- end }}
{{- end }}

{{- define "tenure.extraMounts" -}}
{{- range $port, $_ := include "tenure.caBundles" . | fromYaml }}
- {name: {{ $port }}-cas, mountPath: /etc/tenure/{{ $port }}-cas, readOnly: true}
{{- end }}
{{- range .Values.extraVolumeMounts }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "tenure.extraVolumes" -}}
{{- range $port, $name := include "tenure.caBundles" . | fromYaml }}
- name: {{ $port }}-cas
  projected:
    defaultMode: 0440
    sources:
      - configMap:
          name: {{ quote $name }}
          items: [{key: ca.crt, path: ca.crt}]
{{- end }}
{{- range .Values.extraVolumes }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* Continues the list `containers`, and then adds `initContainers`. */}}
{{- define "tenure.extraContainers" -}}
{{- range .Values.extraContainers }}
  - {{ toJson . }}
{{- end }}
{{- with .Values.extraInitContainers }}
initContainers: {{ toJson . }}
{{- end }}
{{- end }}
