{{- /*
Each pod's identity. It is not in the pod template, because a change there restarts the other pods,
and a cluster that is replacing a lost voter cannot spare another one.
*/}}
{{- if eq .Values.store "raft" }}
{{- $name := include "tenure.name" . }}
{{- $voters := list }}
{{- range $n := untilStep 1 (add1 .Values.raft.initialVoters | int) 1 }}
  {{- $voters = append $voters (printf "%d=%s-%d.%s:7401" $n $name $n (include "tenure.podDomain" $)) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "tenure.metadata" (list . "server" (print $name "-members")) | nindent 2 }}
data:
  {{- range $n := untilStep 1 (add1 .Values.replicas | int) 1 }}
  {{ $name }}-{{ $n }}.toml: |
    member = {{ include "tenure.memberId" (list $ $n) }}
    {{- if hasKey $.Values.raft.memberIds (toString $n) }}
    peer.join = true
    {{- else }}
    peer.voters = {{ join "," $voters | quote }}
    {{- end }}
    peer.tls.cert = "/etc/tenure/members/{{ $name }}-{{ $n }}-peer.crt"
    peer.tls.key = "/etc/tenure/peer.key"
  {{- if $.Values.certManager.enabled }}
  # A placeholder. If a subPath is missing, the kubelet creates a folder there, which hides a later key.
  {{ $name }}-{{ $n }}-successor.key: ""
  {{- end }}
  {{- end }}
{{- end }}
