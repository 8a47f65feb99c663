{{- if .Values.example.enabled }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "tenure.metadata" (list . "example" (print (include "tenure.name" .) "-example")) | nindent 2 }}
spec:
  replicas: 2
  selector:
    matchLabels:
      {{- include "tenure.selector" (list . "example") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "tenure.podLabels" (list . "example") | nindent 8 }}
    spec:
      {{- include "tenure.pod" . | nindent 6 }}
      containers:
        - {{- include "tenure.container" . | nindent 10 }}
          # Only the holder runs the command after `--`. Put your own program there.
          args: [run, example/leader, --holder, $(POD), --, tenure, watch]
          env:
            {{- include "tenure.podVariable" . | nindent 12 }}
            {{- include "tenure.clientVariables" (list . .Values.example.tokenSecret) | nindent 12 }}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 128Mi}
          volumeMounts:
            - {name: credentials, mountPath: /etc/tenure, readOnly: true}
      volumes:
        {{- include "tenure.credentials" (list . "example" .Values.example.tokenSecret) | nindent 8 }}
{{- end }}
