{{/*
Every value from the user passes through toJson, so it cannot add YAML structure. The host names
that are joined into lists are restricted by values.schema.json.

`helm upgrade --reuse-values` omits the values that the previous chart lacked, so newer ones need
their defaults in the templates too.
*/}}

{{/* Short enough for the suffixes of pods, services and revision labels. */}}
{{- define "topicfs.name" -}}
{{- $name := ternary .Release.Name (printf "%s-topicfs" .Release.Name) (contains "topicfs" .Release.Name) -}}
{{- if or (gt (len $name) 48) (not (regexMatch "^[a-z][a-z0-9-]*$" $name)) -}}
{{- fail "the release name must start with a letter, contain no dot, and have at most 40 characters" -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* A broker's host name is POD.DOMAIN. */}}
{{- define "topicfs.domain" -}}
{{ include "topicfs.name" . }}-brokers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* ID@HOST:PORT,... */}}
{{- define "topicfs.cluster" -}}
{{- range $i := until (int .Values.replicas) -}}
{{ if $i }},{{ end }}{{ add1 $i }}@{{ include "topicfs.name" $ }}-{{ $i }}.{{ include "topicfs.domain" $ }}:9311
{{- end -}}
{{- end -}}

{{/* Takes (list $ COMPONENT). */}}
{{- define "topicfs.selector" -}}
app.kubernetes.io/name: topicfs
app.kubernetes.io/instance: {{ (first .).Release.Name | toJson }}
app.kubernetes.io/component: {{ last . }}
{{- end -}}

{{/* Takes (list $ COMPONENT). */}}
{{- define "topicfs.labels" -}}
{{ include "topicfs.selector" . }}
app.kubernetes.io/version: {{ (first .).Chart.AppVersion | toJson }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service | toJson }}
{{- end -}}

{{- define "topicfs.image" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | toJson }}
imagePullPolicy: {{ .Values.image.pullPolicy | toJson }}
{{- end -}}

{{/* Empty for the namespace's default account. */}}
{{- define "topicfs.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict -}}
{{- if and $account.annotations (not $account.create) -}}
{{- fail "serviceAccount.annotations requires serviceAccount.create=true" -}}
{{- end -}}
{{- $account.name | default (ternary (include "topicfs.name" .) "" (eq true ($account.create | default false))) -}}
{{- end -}}

{{/* The fields of a Service's spec that select IPv4, IPv6 or both. */}}
{{- define "topicfs.families" -}}
{{- with .Values.ipFamilyPolicy }}
ipFamilyPolicy: {{ toJson . }}
{{- end }}
{{- with .Values.ipFamilies }}
ipFamilies: {{ toJson . }}
{{- end }}
{{- end -}}

{{- define "topicfs.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with include "topicfs.serviceAccount" . }}
serviceAccountName: {{ toJson . }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ toJson . }}
  {{- end }}
{{- end }}
{{- end -}}

{{/*
The variables that brokers and client-only mounts share. toString would print a large number with
an exponent, and Kubernetes would expand $(NAME) unless the $ is doubled.
*/}}
{{- define "topicfs.env" -}}
- name: POD_NAME
  valueFrom:
    fieldRef:
      fieldPath: metadata.name
- name: TOPICFS_CERTS
  value: /certs
- name: TOPICFS_LOG_LEVEL
  value: {{ toJson .Values.logLevel }}
{{- if .Values.awsSecret }}
{{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
- name: {{ . }}
  valueFrom:
    secretKeyRef:
      name: {{ toJson $.Values.awsSecret }}
      key: {{ . }}
{{- end }}
{{- end }}
{{- range $name, $value := .Values.settings }}
- name: {{ printf "TOPICFS_SET_%s" ($name | upper | replace "." "_") | toJson }}
  value: {{ ternary (toString $value) (toJson $value) (kindIs "string" $value) | replace "$" "$$" | toJson }}
{{- end }}
{{- end -}}
