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
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  # By default, each mount would make all files of a volume group-writable.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{/* The fields of every container. */}}
{{- define "tenure.container" -}}
name: tenure
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The variable POD. It must precede the variables that use it. */}}
{{- define "tenure.podVariable" -}}
- name: POD
  valueFrom:
    fieldRef: {fieldPath: metadata.name}
{{- end }}
