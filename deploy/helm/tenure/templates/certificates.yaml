{{- /* Takes (list $ NAME PORT USAGES SUBJECT), where SUBJECT has the dnsNames or the uris. */}}
{{- define "tenure.certificate" }}
{{- $root := index . 0 }}
{{- $name := printf "%s-%s" (include "tenure.name" $root) (index . 1) }}
{{- $port := index . 2 }}
{{- $ownIssuer := dict "name" (printf "%s-%s-ca" (include "tenure.name" $root) $port) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "tenure.metadata" (list $root "certificate" $name) | nindent 2 }}
spec:
  secretName: {{ $name }}
  issuerRef: {{ get $root.Values.certManager (print $port "Issuer") | default $ownIssuer | toJson }}
  usages: [digital signature, {{ index . 3 }}]
  {{- toYaml (index . 4) | nindent 2 }}
  # A running Raft pod sees a renewed certificate, but not a new key.
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
  # 45 days. A member warns from 30 days before the expiry.
  renewBefore: 1080h
{{- end }}

{{- if .Values.certManager.enabled }}
{{- $uri := print "tenure://" .Values.clusterId }}
{{- /* `localhost` is for `kubectl port-forward`. */}}
{{- $hosts := concat (list (include "tenure.serviceHost" .) "localhost") .Values.certManager.dnsNames }}

{{- if eq .Values.store "raft" }}
  {{- /* With the wildcard, a client can resume its TLS session at any member. */}}
  {{- $hosts = append $hosts (print "*." (include "tenure.podDomain" .)) }}
  {{- range $n := untilStep 1 (add1 .Values.replicas | int) 1 }}
    {{- $member := print $uri "/member/" (include "tenure.memberId" (list $ $n)) }}
    {{- include "tenure.certificate" (list $ (print $n "-server") "client" "server auth" (dict "dnsNames" $hosts)) }}
    {{- include "tenure.certificate" (list $ (print $n "-peer") "peer" "server auth, client auth" (dict "uris" (list $member))) }}
  {{- end }}
{{- else }}
  {{- include "tenure.certificate" (list . "server" "client" "server auth" (dict "dnsNames" $hosts)) }}
{{- end }}

{{- $clients := dict "operator" "operator/admin" }}
{{- if and .Values.backup.enabled (not .Values.backup.tokenSecret) }}
  {{- $_ := set $clients "backup" "backup/cronjob" }}
{{- end }}
{{- if and .Values.podMonitor.enabled (not .Values.podMonitor.tokenSecret) }}
  {{- $_ := set $clients "metrics" "auditor/prometheus" }}
{{- end }}
{{- range $client, $identity := $clients }}
  {{- include "tenure.certificate" (list $ $client "client" "client auth" (dict "uris" (list (print $uri "/" $identity)))) }}
{{- end }}
{{- end }}
