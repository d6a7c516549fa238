{{- $name := include "topicfs.name" . }}
# Gives each broker its host name. Brokers must find each other before they can become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-brokers
  labels:
    {{- include "topicfs.labels" (list . "broker") | nindent 4 }}
spec:
  {{- include "topicfs.families" $ | nindent 2 }}
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "topicfs.selector" (list . "broker") | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: http, port: 8080, targetPort: http}
    - {name: cluster, port: 9311, targetPort: cluster}
---
# The bootstrap address for Kafka clients, and the address of the HTTP API and the console.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "topicfs.labels" (list . "bootstrap") | nindent 4 }}
spec:
  {{- include "topicfs.families" $ | nindent 2 }}
  selector:
    {{- include "topicfs.selector" (list . "broker") | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: http, port: 8080, targetPort: http}
{{- if .Values.external.enabled }}
{{- range $i := until (int .Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $i }}-external
  labels:
    {{- include "topicfs.labels" (list $ "external") | nindent 4 }}
  annotations: {{ toJson $.Values.external.annotations }}
spec:
  {{- include "topicfs.families" $ | nindent 2 }}
  type: {{ toJson $.Values.external.serviceType }}
  {{- with $.Values.external.externalTrafficPolicy }}
  externalTrafficPolicy: {{ toJson . }}
  {{- end }}
  {{- with $.Values.external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  # A broker that is catching up on one partition can already lead others.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $i }}
  ports:
    - {name: kafka, port: {{ int $.Values.external.port }}, targetPort: external}
{{- end }}
{{- end }}
