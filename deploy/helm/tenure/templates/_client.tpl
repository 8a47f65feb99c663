{{/* The variables of a client that mounts its credentials at /etc/tenure. Takes (list $ TOKEN_SECRET). */}}
{{- define "tenure.clientVariables" -}}
- {name: TENURE_ENDPOINTS, value: {{ include "tenure.endpoints" (first .) | quote }}}
- {name: TENURE_CA, value: /etc/tenure/ca.crt}
{{- if last . }}
- {name: TENURE_TOKEN_FILE, value: /etc/tenure/token}
{{- else }}
- {name: TENURE_CERT, value: /etc/tenure/tls.crt}
- {name: TENURE_KEY, value: /etc/tenure/tls.key}
{{- end }}
{{- end }}

{{/* The volume with the CA, and a token or else the component's certificate. Takes (list $ COMPONENT TOKEN_SECRET). */}}
{{- define "tenure.credentials" -}}
- name: credentials
  projected:
    defaultMode: 0440
    sources:
      {{- with ((first .).Values.caBundles).client }}
      - configMap:
          name: {{ quote . }}
      {{- else }}
      - secret:
          name: {{ include "tenure.caSecret" (first .) }}
      {{- end }}
          items: [{key: ca.crt, path: ca.crt}]
      - secret:
          {{- if last . }}
          name: {{ quote (last .) }}
          items: [{key: token, path: token}]
          {{- else }}
          name: {{ include "tenure.name" (first .) }}-{{ index . 1 }}
          items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
          {{- end }}
{{- end }}
