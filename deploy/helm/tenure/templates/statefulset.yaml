{{- if eq .Values.store "raft" }}
{{- $name := include "tenure.name" . }}
{{- $numbers := untilStep 1 (add1 .Values.replicas | int) 1 }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "tenure.metadata" (list . "server" $name) | nindent 2 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  # Member ids start at 1.
  ordinals: {start: 1}
  # No member is ready without a quorum, so the pods cannot wait for each other.
  podManagementPolicy: Parallel
  # Gives holders time to extend their leases between two restarts of a rolling update.
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "tenure.selector" (list . "server") | nindent 6 }}
  template:
    metadata:
      {{- include "tenure.serverMetadata" . | nindent 6 }}
    spec:
      {{- include "tenure.pod" . | nindent 6 }}
      {{- include "tenure.placement" . | nindent 6 }}
      # The preStop hook, and then the default of 30 s.
      terminationGracePeriodSeconds: 40
      containers:
        - {{- include "tenure.serverContainer" . | nindent 10 }}
          {{- if gt (int .Values.replicas) 1 }}
          # Kubernetes 1.31 ignores minReadySeconds here, and deletes a pod as soon as the previous one
          # is ready. The member keeps serving during this hook, which provides the same pause.
          lifecycle:
            preStop:
              sleep: {seconds: 10}
          {{- end }}
          env:
            {{- include "tenure.podVariable" . | nindent 12 }}
            {{- include "tenure.serverVariables" (list . (dict
              "config" "/etc/tenure/members/$(POD).toml"
              "data" "/var/lib/tenure/data"
              "tls.cert" "/etc/tenure/members/$(POD)-server.crt"
              "tls.key" "/etc/tenure/server.key"
              "tls.client_ca" "/etc/tenure/members/$(POD)-server-ca.crt"
              "peer.tls.ca" "/etc/tenure/members/$(POD)-peer-ca.crt"
            )) | trim | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/tenure}
            - {name: members, mountPath: /etc/tenure/members, readOnly: true}
            # All pods have the same volumes, so each mounts only its own files from `keys`.
            # Kubernetes does not update such files, so a new key needs a restart.
            - {name: keys, mountPath: /etc/tenure/server.key, subPathExpr: $(POD)-server.key, readOnly: true}
            - {name: keys, mountPath: /etc/tenure/peer.key, subPathExpr: $(POD)-peer.key, readOnly: true}
            {{- if .Values.certManager.enabled }}
            - {name: keys, mountPath: /etc/tenure/successor.key, subPathExpr: $(POD)-successor.key, readOnly: true}
            {{- end }}
            {{- with include "tenure.bindingMounts" . }}{{ indent 12 . }}{{ end }}
            {{- with include "tenure.extraMounts" . }}{{ indent 12 . }}{{ end }}
      {{- with include "tenure.extraContainers" . }}{{ indent 6 . }}{{ end }}
      volumes:
        {{- with include "tenure.bindingVolumes" . }}{{ indent 8 . }}{{ end }}
        {{- with include "tenure.extraVolumes" . }}{{ indent 8 . }}{{ end }}
        # A later source replaces the files of an earlier one, so successor.yaml overrides members.yaml.
        - name: members
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: {{ $name }}-members}
              {{- range $n := $numbers }}
              {{- range $port := list "server" "peer" }}
              {{- $secret := printf "%s-%d-%s" $name $n $port }}
              - secret:
                  name: {{ $secret }}
                  items: [{key: tls.crt, path: {{ $secret }}.crt}, {key: ca.crt, path: {{ $secret }}-ca.crt}]
              {{- end }}
              {{- $successor := print $name "-" (include "tenure.successorSuffix" (list $ $n)) }}
              - configMap: {name: {{ $successor }}, optional: true}
              {{- if $.Values.certManager.enabled }}
              - secret:
                  name: {{ $successor }}
                  optional: true
                  items: [{key: tls.crt, path: {{ $name }}-{{ $n }}-successor.crt}]
              {{- end }}
              {{- end }}
        - name: keys
          projected:
            defaultMode: 0440
            sources:
              {{- range $n := $numbers }}
              {{- range $port := list "server" "peer" }}
              {{- $secret := printf "%s-%d-%s" $name $n $port }}
              - secret:
                  name: {{ $secret }}
                  items: [{key: tls.key, path: {{ $secret }}.key}]
              {{- end }}
              {{- end }}
              {{- if .Values.certManager.enabled }}
              - configMap: {name: {{ $name }}-members}
              {{- range $n := $numbers }}
              - secret:
                  name: {{ $name }}-{{ include "tenure.successorSuffix" (list $ $n) }}
                  optional: true
                  items: [{key: tls.key, path: {{ $name }}-{{ $n }}-successor.key}]
              {{- end }}
              {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        {{- include "tenure.dataClaim" . | nindent 8 }}
{{- end }}
