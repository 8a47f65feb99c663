{{/* The value `bindings`, and the files that the servers need for it. */}}

{{/* Not empty if a binding takes its keys from this cluster's API server. Takes the binding. */}}
{{- define "tenure.isClusterBinding" -}}
{{- if and (hasPrefix "system:serviceaccount:" (.subject | default "")) (not .keys) }}true{{ end }}
{{- end }}

{{- define "tenure.hasClusterBindings" -}}
{{- range .Values.bindings }}{{ include "tenure.isClusterBinding" . }}{{ end }}
{{- end }}

{{/* The setting auth.bindings, in TOML's inline syntax. */}}
{{- define "tenure.bindings" -}}
{{- $tables := list }}
{{- range $binding := .Values.bindings }}
  {{- /* A binding with its own `keys` gets no defaults, so the pod's token goes to no other URL. */}}
  {{- if include "tenure.isClusterBinding" $binding }}
    {{- $binding = merge (dict) $binding (dict
      "issuer" "https://kubernetes.default.svc.cluster.local"
      "audience" "tenure"
      "keys" "https://kubernetes.default.svc/openid/v1/jwks"
      "keys_ca" "/etc/tenure/api-server/ca.crt"
      "keys_token_file" "/etc/tenure/api-server/token"
    ) }}
  {{- end }}
  {{- $fields := list }}
  {{- range $field, $value := $binding }}
    {{- $fields = append $fields (printf "%s = %s" $field (toJson $value)) }}
  {{- end }}
  {{- $tables = append $tables (printf "{%s}" (join ", " $fields)) }}
{{- end }}
{{- printf "[%s]" (join ", " $tables) }}
{{- end }}

{{- define "tenure.bindingMounts" -}}
{{- if include "tenure.hasClusterBindings" . }}
- {name: api-server, mountPath: /etc/tenure/api-server, readOnly: true}
{{- end }}
{{- if .Values.bindingsConfigMap }}
- {name: bindings, mountPath: /etc/tenure/bindings, readOnly: true}
{{- end }}
{{- end }}

{{- define "tenure.bindingVolumes" -}}
{{- if include "tenure.hasClusterBindings" . }}
# Kubernetes lets every service account read the keys, so this token needs no role.
- name: api-server
  projected:
    defaultMode: 0440
    sources:
      - serviceAccountToken: {path: token}
      - configMap:
          name: kube-root-ca.crt
          items: [{key: ca.crt, path: ca.crt}]
{{- end }}
{{- with .Values.bindingsConfigMap }}
- name: bindings
  projected:
    defaultMode: 0440
    sources: [{configMap: {name: {{ quote . }}}}]
{{- end }}
{{- end }}
