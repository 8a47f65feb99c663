{{- /*
Restores a backup into the volume of pod 1, or into an empty schema. The operator creates these
objects outside the release, so that no rollback or sync can repeat the restore.
*/}}
{{- if (.Values.restore).file }}
{{- $name := include "tenure.name" . }}
{{- $isRaft := eq .Values.store "raft" }}
{{- if $isRaft }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "tenure.metadata" (list . "server" (printf "data-%s-1" $name)) | nindent 2 }}
  # If the claim is installed with a release by mistake, the next upgrade must not delete it.
  annotations: {helm.sh/resource-policy: keep}
spec:
  {{- include "tenure.dataClaim" . | nindent 2 }}
---
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "tenure.metadata" (list . "restore" (print $name "-restore")) | nindent 2 }}
data:
  tenure.toml: |
    cluster = {{ quote .Values.clusterId }}
    {{- with get .Values.settings "allow_volatile_data" }}
    allow_volatile_data = {{ . }}
    {{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "tenure.metadata" (list . "restore" (print $name "-restore")) | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        {{- include "tenure.podLabels" (list . "restore") | nindent 8 }}
    spec:
      {{- include "tenure.pod" . | nindent 6 }}
      # The volume may be bound to this pod's node, so pod 1 must be able to run there.
      {{- include "tenure.placement" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - {{- include "tenure.container" . | nindent 10 }}
          args:
            - restore
            - {{ print "/backups/" .Values.restore.file | quote }}
            - --config=/etc/tenure/restore/tenure.toml
            {{- if $isRaft }}
            - --address={{ $name }}-1.{{ include "tenure.podDomain" . }}:7401
            {{- end }}
            {{- if .Values.restore.keepTokens }}
            - --keep-tokens
            {{- end }}
          env:
            {{- if $isRaft }}
            - {name: TENURE_MEMBER, value: "1"}
            - {name: TENURE_DATA, value: /var/lib/tenure/data}
            {{- else }}
            - name: TENURE_STORE_URL
              valueFrom:
                secretKeyRef: {name: {{ quote .Values.postgresql.secretName }}, key: url}
            # The database's password or CA may come from the site's variables and volumes.
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
            {{- end }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: restore-backups, mountPath: /backups, readOnly: true}
            - {name: restore-store, mountPath: {{ $isRaft | ternary "/var/lib/tenure" "/etc/tenure/postgresql" }}}
            - {name: restore-config, mountPath: /etc/tenure/restore, readOnly: true}
            {{- with include "tenure.extraMounts" . }}{{ indent 12 . }}{{ end }}
      volumes:
        {{- with include "tenure.extraVolumes" . }}{{ indent 8 . }}{{ end }}
        - name: restore-config
          projected:
            defaultMode: 0440
            sources: [{configMap: {name: {{ $name }}-restore}}]
        - name: restore-backups
          persistentVolumeClaim: {claimName: {{ quote .Values.backup.claimName }}}
        - name: restore-store
          {{- if $isRaft }}
          persistentVolumeClaim: {claimName: data-{{ $name }}-1}
          {{- else }}
          secret: {secretName: {{ quote .Values.postgresql.secretName }}, defaultMode: 0440}
          {{- end }}
{{- end }}
