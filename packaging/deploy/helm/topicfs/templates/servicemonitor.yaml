{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "topicfs.name" . }}
  labels: {{ merge (include "topicfs.labels" (list . "broker") | fromYaml) .Values.serviceMonitor.labels | toJson }}
spec:
  # Selects only the headless Service, which also lists the brokers that are not ready.
  selector:
    matchLabels:
      {{- include "topicfs.selector" (list . "broker") | nindent 6 }}
  endpoints:
    - port: http
      path: /metrics
      interval: {{ toJson .Values.serviceMonitor.interval }}
      {{- if .Values.tlsSecret }}
      scheme: https
      tlsConfig: {{ toJson .Values.serviceMonitor.tlsConfig }}
      {{- end }}
      {{- if not .Values.anonymous }}
      authorization:
        credentials:
          name: {{ required "set serviceMonitor.tokenSecret, because /metrics requires a token" .Values.serviceMonitor.tokenSecret | toJson }}
          key: token
      {{- end }}
{{- end }}
