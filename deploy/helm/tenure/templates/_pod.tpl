{{/*
`helm upgrade --reuse-values` ignores the defaults of a newer values.yaml. The templates therefore
hold the defaults of the security contexts, and read newer values as `(.Values.a).b`.
*/}}

{{/* The fields of every pod. They satisfy the Pod Security Standard `restricted`. */}}
{{- define "tenure.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with include "tenure.serviceAccount" . }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- /* Without OnRootMismatch, each mount would make all files of a volume group-writable. */}}
{{- $security := dict
  "runAsNonRoot" true
  "fsGroupChangePolicy" "OnRootMismatch"
  "seccompProfile" (dict "type" "RuntimeDefault")
}}
{{- if not .Values.openShift }}
  {{- $security = merge $security (dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532) }}
{{- end }}
securityContext: {{ include "tenure.override" (list $security .Values.podSecurityContext) }}
{{- end }}

{{/* Replaces whole fields. Takes (list DEFAULTS FIELDS). */}}
{{- define "tenure.override" -}}
{{- range $field, $value := last . }}
  {{- $_ := set (first $) $field $value }}
{{- end }}
{{- toJson (first .) }}
{{- end }}

{{/* The name of the pods' ServiceAccount, or nothing for the namespace's default. */}}
{{- define "tenure.serviceAccount" -}}
{{- if (.Values.serviceAccount).name }}
  {{- .Values.serviceAccount.name }}
{{- else if (.Values.serviceAccount).create }}
  {{- include "tenure.name" . }}
{{- end }}
{{- end }}

{{/* Takes (list $ COMPONENT). */}}
{{- define "tenure.podLabels" -}}
{{- $values := (first .).Values -}}
{{ include "tenure.selector" . }}
{{- with merge (dict) ($values.podLabels | default dict) ($values.commonLabels | default dict) }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The fields of every container. */}}
{{- define "tenure.container" -}}
name: tenure
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- $security := dict
  "allowPrivilegeEscalation" false
  "readOnlyRootFilesystem" true
  "capabilities" (dict "drop" (list "ALL"))
}}
securityContext: {{ include "tenure.override" (list $security .Values.securityContext) }}
{{- end }}

{{/* The variable POD. It must precede the variables that use it. */}}
{{- define "tenure.podVariable" -}}
- name: POD
  valueFrom:
    fieldRef: {fieldPath: metadata.name}
{{- end }}
