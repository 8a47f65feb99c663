{{- define "tenure.name" -}}
{{- $name := ternary .Release.Name (print .Release.Name "-tenure") (contains "tenure" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name -}}
{{- end }}

{{/* The labels that select the pods of a component. Takes (list $ COMPONENT). */}}
{{- define "tenure.selector" -}}
app.kubernetes.io/name: tenure
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* An object's name, namespace and labels. Takes (list $ COMPONENT NAME). */}}
{{- define "tenure.metadata" -}}
{{- $root := first . -}}
name: {{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "tenure.selector" (initial .) | nindent 2 }}
  app.kubernetes.io/version: {{ $root.Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ $root.Release.Service }}
  {{- with $root.Values.commonLabels }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{- define "tenure.serviceHost" -}}
{{ include "tenure.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The domain of the Raft pods' stable names. */}}
{{- define "tenure.podDomain" -}}
{{ include "tenure.name" . }}-peers.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The member id of a Raft pod. Takes (list $ NUMBER). */}}
{{- define "tenure.memberId" -}}
{{ get (first .).Values.raft.memberIds (toString (last .)) | default (last .) | int64 }}
{{- end }}

{{/*
The end of the names of a successor's objects. It has a hash of the cluster's id, so that a restored
or new cluster ignores the successors of an earlier one. Takes (list $ NUMBER).
*/}}
{{- define "tenure.successorSuffix" -}}
{{ last . }}-successor-{{ (first .).Values.clusterId | toString | sha256sum | trunc 8 }}
{{- end }}

{{/* TENURE_ENDPOINTS. A client that knows each member fails over before Kubernetes notices a failure. */}}
{{- define "tenure.endpoints" -}}
{{- if eq .Values.store "raft" -}}
  {{- range $n := untilStep 1 (add1 .Values.replicas | int) 1 -}}
    {{ if gt $n 1 }},{{ end }}https://{{ include "tenure.name" $ }}-{{ $n }}.{{ include "tenure.podDomain" $ }}:7400
  {{- end -}}
{{- else -}}
  https://{{ include "tenure.serviceHost" . }}:7400
{{- end -}}
{{- end }}

{{/* A Secret whose ca.crt is the CA of the client port. */}}
{{- define "tenure.caSecret" -}}
{{ include "tenure.name" . }}{{ if eq .Values.store "raft" }}-1{{ end }}-server
{{- end }}
