{{- if not (or .Values.tokensSecret .Values.users .Values.anonymous) }}
{{- fail "set tokensSecret to a Secret with tokens, set users=true, or set anonymous=true to allow access without authentication" }}
{{- end }}
{{- if and (or .Values.tokensSecret .Values.users) .Values.anonymous }}
{{- fail "set only one of anonymous and the logins by tokensSecret or users" }}
{{- end }}
{{- $name := include "topicfs.name" . }}
{{- $internal := printf "$(POD_NAME).%s:9092" (include "topicfs.domain" .) }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.tlsSecret) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "topicfs.labels" (list . "broker") | nindent 4 }}
spec:
  serviceName: {{ $name }}-brokers
  replicas: {{ int .Values.replicas }}
  # Brokers with empty volumes wait for each other, so they must start together.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      {{- include "topicfs.selector" (list . "broker") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "topicfs.labels" (list . "broker") | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "topicfs.pod" . | nindent 6 }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      topologySpreadConstraints:
        {{- range uniq (list .Values.zones.label "kubernetes.io/hostname") }}
        - topologyKey: {{ toJson . }}
          maxSkew: 1
          whenUnsatisfiable: {{ eq . $.Values.zones.label | ternary $.Values.zones.whenUnsatisfiable "ScheduleAnyway" | toJson }}
          labelSelector:
            matchLabels:
              {{- include "topicfs.selector" (list $ "broker") | nindent 14 }}
        {{- end }}
      containers:
        - name: broker
          {{- include "topicfs.image" . | nindent 10 }}
          args: [broker, --from-env]
          env:
            {{- include "topicfs.env" . | nindent 12 }}
            - name: TOPICFS_NODE
              value: hostname
            - name: TOPICFS_CLUSTER
              value: {{ include "topicfs.cluster" . | toJson }}
            - name: TOPICFS_RACK
              valueFrom:
                fieldRef:
                  fieldPath: {{ printf "metadata.labels['%s']" .Values.zones.label | toJson }}
            {{- if .Values.external.enabled }}
            {{- $domain := required "external.domain is required" .Values.external.domain }}
            - name: TOPICFS_KAFKA
              value: 0.0.0.0:9092,external=0.0.0.0:9094
            - name: TOPICFS_ADVERTISE
              value: {{ printf "%s,external=$(POD_NAME).%s:%d" $internal $domain (int .Values.external.port) | toJson }}
            {{- else }}
            - name: TOPICFS_ADVERTISE
              value: {{ toJson $internal }}
            {{- end }}
            {{- if .Values.anonymous }}
            - name: TOPICFS_ANONYMOUS
              value: "true"
            {{- end }}
            {{- if .Values.users }}
            - name: TOPICFS_USERS
              value: "true"
            {{- end }}
            {{- if .Values.tokensSecret }}
            - name: TOPICFS_TOKENS
              value: /etc/topicfs/tokens/tokens
            {{- end }}
            {{- if .Values.tlsSecret }}
            - name: TOPICFS_TLS_CERT
              value: /etc/topicfs/tls/tls.crt
            - name: TOPICFS_TLS_KEY
              value: /etc/topicfs/tls/tls.key
            {{- end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: http, containerPort: 8080}
            - {name: cluster, containerPort: 9311}
            {{- if .Values.external.enabled }}
            - {name: external, containerPort: 9094}
            {{- end }}
          # The gateways start after recovery, and only once the broker has reached a quorum. This
          # probe delays the liveness probe until then, and never gives up.
          startupProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2147483647
          # /livez does not depend on a quorum, which a restart would not bring back.
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A rolling update continues only when this broker's replicas are in sync.
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: certs, mountPath: /certs, readOnly: true}
            {{- if .Values.tokensSecret }}
            - {name: tokens, mountPath: /etc/topicfs/tokens, readOnly: true}
            {{- end }}
            {{- if .Values.tlsSecret }}
            - {name: tls, mountPath: /etc/topicfs/tls, readOnly: true}
            {{- end }}
      volumes:
        {{- $certs := required "set certificatesSecret to a Secret with the brokers' certificates" .Values.certificatesSecret }}
        {{- range $volume, $secret := dict "certs" $certs "tokens" .Values.tokensSecret "tls" .Values.tlsSecret }}
        {{- if $secret }}
        - name: {{ $volume }}
          secret:
            secretName: {{ toJson $secret }}
            defaultMode: 288 # 0440
        {{- end }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ toJson . }}
        {{- end }}
        resources:
          requests:
            storage: {{ toJson .Values.storage.size }}
