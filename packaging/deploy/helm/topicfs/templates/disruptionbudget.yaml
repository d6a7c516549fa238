apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "topicfs.name" . }}
  labels:
    {{- include "topicfs.labels" (list . "broker") | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "topicfs.selector" (list . "broker") | nindent 6 }}
