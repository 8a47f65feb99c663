{{- /* The rules that values.schema.json cannot state, or cannot explain. This file renders nothing. */}}
{{- $name := include "tenure.name" . }}
{{- with .Values }}

{{- range $key, $value := dict "clusterId" .clusterId "image.tag" .image.tag }}
  {{- if not (kindIs "string" $value) }}
    {{- fail (printf "%s is a number in YAML, which may have lost digits: put it in quotes, or use --set-string" $key) }}
  {{- end }}
{{- end }}
{{- if not (regexMatch "^[0-9a-f]{32}$" .clusterId) }}
  {{- fail (printf "clusterId is %q, but must be 32 hexadecimal digits in lower case: with cert-manager, use the output of `openssl rand -hex 16`; otherwise use `cluster` in the tenure.toml of `tenure init`" .clusterId) }}
{{- end }}
{{- /* toDate returns the zero time for an invalid date. */}}
{{- $layout := ternary "2006-01-02T15:04:05Z07:00" "2006-01-02" (contains "T" .firstStartUntil) }}
{{- if (toDate $layout .firstStartUntil).IsZero }}
  {{- fail (printf "firstStartUntil is %q, but must be a date or a time in RFC 3339: for a new cluster, use the output of `date -u -d '1 hour' +%%FT%%TZ`; for an existing cluster, use a past date" .firstStartUntil) }}
{{- end }}
{{- if not .image.repository }}
  {{- fail "image.repository is empty: push Tenure's image to your registry, and name its repository" }}
{{- end }}
{{- if regexMatch `:[^/]*$` .image.repository }}
  {{- fail (printf "image.repository is %q, which has a tag or a digest: move that to image.tag, as TAG or TAG@sha256:DIGEST" .image.repository) }}
{{- end }}
{{- /* A CronJob's name has at most 52 characters, and "-backup" takes 7. */}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,43}[a-z0-9])?$" $name) }}
  {{- fail (printf "the name %q must start with a letter, and have at most 45 lower-case letters, digits and hyphens: set fullnameOverride" $name) }}
{{- end }}

{{- if eq .store "raft" }}
  {{- $voters := int .raft.initialVoters }}
  {{- if lt (int .replicas) $voters }}
    {{- fail (printf "replicas is %v, but a cluster starts only with all of its %d initial voters: raise replicas, or lower raft.initialVoters" .replicas $voters) }}
  {{- end }}
  {{- range $n := untilStep (add1 $voters | int) (add1 .replicas | int) 1 }}
    {{- if not (hasKey $.Values.raft.memberIds (toString $n)) }}
      {{- fail (printf "raft.memberIds has no id for pod %d, which is not one of the %d initial voters: add an id that the cluster has never used, or raise raft.initialVoters for a new cluster" $n $voters) }}
    {{- end }}
  {{- end }}
  {{- $taken := untilStep 1 (add1 $voters | int) 1 }}
  {{- range $n, $id := .raft.memberIds }}
    {{- if has (int $id) $taken }}
      {{- fail (printf "raft.memberIds gives pod %s the id %d, which is taken: use an id above %d that the cluster has never used" $n (int $id) $voters) }}
    {{- end }}
    {{- $taken = append $taken (int $id) }}
  {{- end }}
{{- else if not .postgresql.secretName }}
  {{- fail "postgresql.secretName is empty: name a Secret that has the database's URL under the key `url`" }}
{{- end }}

{{- if has .clusterId (.formerClusterIds | default list) }}
  {{- fail "formerClusterIds has clusterId, but a restored cluster needs a new id: change clusterId" }}
{{- end }}
{{- if (.restore).file }}
  {{- if $.Release.IsUpgrade }}
    {{- fail "restore.file is set, but a release must not contain a restore: set it only for `helm template -s templates/restore.yaml`" }}
  {{- end }}
  {{- if not .formerClusterIds }}
    {{- fail "formerClusterIds is empty, so clients would lose their CA and certificates: add the old clusterId" }}
  {{- end }}
  {{- if not .backup.claimName }}
    {{- fail "backup.claimName is empty: name the PersistentVolumeClaim that has restore.file" }}
  {{- end }}
  {{- if and (eq .store "raft") (or (ne (int .raft.initialVoters) 1) (hasKey .raft.memberIds "1")) }}
    {{- fail "a restored cluster starts with only member 1: set raft.initialVoters to 1, and list only the other pods in raft.memberIds" }}
  {{- end }}
{{- end }}

{{- if .successor }}
  {{- $pod := int .successor.pod }}
  {{- $member := int .successor.member }}
  {{- if $.Release.IsUpgrade }}
    {{- fail "successor is set, but a rollback would remove it from a release: set it only for `helm template -s templates/successor.yaml`" }}
  {{- end }}
  {{- if or (ne .store "raft") (gt $pod (int .replicas)) }}
    {{- fail (printf "successor.pod is %d, but the release has no Raft pod with that number: name the pod that lost its volume" $pod) }}
  {{- end }}
  {{- $taken := untilStep 1 (add1 .raft.initialVoters | int) 1 }}
  {{- /* The pod's own id is allowed, which protects an earlier replacement through raft.memberIds. */}}
  {{- range omit .raft.memberIds (toString $pod) }}
    {{- $taken = append $taken (int .) }}
  {{- end }}
  {{- if has $member $taken }}
    {{- fail (printf "successor.member is %d, which is taken: use an id that the cluster has never used" $member) }}
  {{- end }}
{{- end }}

{{- range $key, $labels := pick . "commonLabels" "podLabels" }}
  {{- range $label, $_ := $labels }}
    {{- if regexMatch `^app\.kubernetes\.io/(name|instance|component|version|managed-by)$` $label }}
      {{- fail (printf "%s has %s, which the chart sets itself: remove it" $key $label) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- with .caBundles }}
  {{- if and .peer (eq .peer .client) }}
    {{- fail (printf "caBundles.peer and client are both %q, but a peer CA must sign only for members: use two ConfigMaps" .peer) }}
  {{- end }}
{{- end }}

{{- range $index, $binding := .bindings }}
  {{- if ne (len (pick . "subject" "common_name" "spiffe")) 1 }}
    {{- fail (printf "bindings[%d] needs exactly one of subject, common_name and spiffe" $index) }}
  {{- end }}
  {{- if and .subject (not (include "tenure.isClusterBinding" .)) (not (and .issuer .audience .keys)) }}
    {{- fail (printf "bindings[%d] needs issuer, audience and keys: they have defaults only for a subject system:serviceaccount:NAMESPACE:NAME without keys" $index) }}
  {{- end }}
  {{- range $field, $path := pick . "ca" "keys" "keys_ca" }}
    {{- if and (hasPrefix "/etc/tenure/bindings/" $path) (not $.Values.bindingsConfigMap) }}
      {{- fail (printf "bindings[%d].%s is %s, but bindingsConfigMap is empty: name the ConfigMap with that file" $index $field $path) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if and .bindings (hasKey .settings "auth.bindings") }}
  {{- fail "settings has auth.bindings, which would replace `bindings`: move its entries there" }}
{{- end }}

{{- $ports := dict "listen" ":7400" "peer.listen" ":7401" }}
{{- if (.etcd).enabled }}
  {{- $_ := set $ports "etcd.listen" ":2379" }}
{{- end }}
{{- range $key, $value := .settings }}
  {{- $port := get $ports (lower $key | replace "_" ".") }}
  {{- if not (hasSuffix $port (toString $value)) }}
    {{- fail (printf "settings has %s: %v, but the pods' probes and services use another port: end it with %s" $key $value $port) }}
  {{- end }}
  {{- if regexMatch `^(cluster|member|config|data|store[._]url|peer[._](voters|join)|(peer[._])?tls[._](cert|key|ca|client_ca))$` (lower $key) }}
    {{- fail (printf "settings has %s, which the chart sets itself: remove it, and use clusterId, raft, postgresql or certManager" $key) }}
  {{- end }}
{{- end }}

{{- with .certManager }}
  {{- $client := merge (dict) .clientIssuer (dict "kind" "Issuer") }}
  {{- $peer := merge (dict) .peerIssuer (dict "kind" "Issuer") }}
  {{- if and $peer.name (eq (print $peer.kind "/" $peer.name) (print $client.kind "/" $client.name)) }}
    {{- fail (printf "certManager.peerIssuer and clientIssuer are both %q, but the peer CA must sign only for members: name another issuer, or remove peerIssuer" $peer.name) }}
  {{- end }}
{{- end }}

{{- range $key, $role := dict "backup" "backup" "podMonitor" "auditor" }}
  {{- $job := get $.Values $key }}
  {{- if and $job.enabled (not $job.tokenSecret) (not $.Values.certManager.enabled) }}
    {{- fail (printf "%s.tokenSecret is empty: name a Secret with a token of the role %s under the key `token`, or set certManager.enabled" $key $role) }}
  {{- end }}
{{- end }}
{{- if and .backup.enabled (not .backup.claimName) }}
  {{- fail "backup.claimName is empty: create a PersistentVolumeClaim for the backups, and name it" }}
{{- end }}

{{- end }}
