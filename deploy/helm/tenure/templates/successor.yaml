{{- /*
The identity of a member that replaces a pod's lost one. It belongs to the pod's new volume, so the
operator creates it outside the release, where no rollback or sync can bring the lost id back.
*/}}
{{- if (.Values.successor).pod }}
{{- $pod := printf "%s-%d" (include "tenure.name" .) (int .Values.successor.pod) }}
{{- $suffix := include "tenure.successorSuffix" (list . .Values.successor.pod) }}
{{- $member := int64 .Values.successor.member }}
{{- /* A rollback reissues the release's certificates, but does not change the site's own Secrets. */}}
{{- $files := .Values.certManager.enabled | ternary "successor" "peer" }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "tenure.metadata" (list . "successor" (print (include "tenure.name" .) "-" $suffix)) | nindent 2 }}
data:
  {{ $pod }}.toml: |
    member = {{ $member }}
    peer.join = true
    peer.tls.cert = "/etc/tenure/members/{{ $pod }}-{{ $files }}.crt"
    peer.tls.key = "/etc/tenure/{{ $files }}.key"
{{- if .Values.certManager.enabled }}
  {{- $uri := printf "tenure://%s/member/%d" .Values.clusterId $member }}
  {{- include "tenure.certificate" (list . $suffix "peer" "server auth, client auth" (dict "uris" (list $uri))) }}
{{- end }}
{{- end }}
