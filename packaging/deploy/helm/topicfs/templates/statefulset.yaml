{{- if not (or .Values.tokensSecret .Values.users .Values.anonymous) }}
{{- fail "set tokensSecret to a Secret with tokens, set users=true, or set anonymous=true to allow access without authentication" }}
{{- end }}
{{- if and (or .Values.tokensSecret .Values.users) .Values.anonymous }}
{{- fail "set only one of anonymous and the logins by tokensSecret or users" }}
{{- end }}
{{- if and .Values.external.enabled (not .Values.tlsSecret) }}
{{- fail "external.enabled requires tlsSecret, because passwords and records would leave Kubernetes unencrypted" }}
{{- end }}
{{- $security := .Values.security | default dict }}
{{- if and $security.secret $security.configMap }}
{{- fail "set only one of security.secret and security.configMap" }}
{{- end }}
{{- $hasSecurity := or $security.secret $security.configMap }}
{{- if and $hasSecurity (not .Values.users) }}
{{- fail "security requires users=true" }}
{{- end }}
{{- $name := include "topicfs.name" . }}
{{- $internal := printf "$(POD_NAME).%s:9092" (include "topicfs.domain" .) }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.tlsSecret) }}
{{- $minReady := ternary 65 .Values.minReadySeconds (kindIs "invalid" .Values.minReadySeconds) | int }}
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
  # Clients cache a replaced pod's old address, so it must not lead yet. A Service for each broker
  # would fix the address, but would change the advertised names of existing installations.
  minReadySeconds: {{ $minReady }}
  updateStrategy:
    type: RollingUpdate
    # Without this, a pod that is deleted during an update comes back with the old template.
    rollingUpdate: {partition: 0}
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
      # Kubernetes ends the preStop hook after this time, even if the cluster still needs the broker.
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 3600 | int }}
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
            # `settings` overrides this, and the image of release 0.2.0 ignores it.
            - name: TOPICFS_OPTIONAL_LEADER_REBALANCE_DELAY_MS
              value: {{ mul $minReady 1000 | quote }}
            - name: TOPICFS_NODE
              value: hostname
            - name: TOPICFS_CLUSTER
              value: {{ include "topicfs.cluster" . | toJson }}
            - name: TOPICFS_RACK
              valueFrom:
                fieldRef:
                  fieldPath: {{ printf "metadata.labels['%s']" .Values.zones.label | toJson }}
            # [::] accepts both IPv4 and IPv6.
            - name: TOPICFS_HTTP
              value: "[::]:8080"
            {{- if .Values.external.enabled }}
            {{- $domain := required "external.domain is required" .Values.external.domain }}
            - name: TOPICFS_KAFKA
              value: "[::]:9092,external=[::]:9094"
            - name: TOPICFS_ADVERTISE
              value: {{ printf "%s,external=$(POD_NAME).%s:%d" $internal $domain (int .Values.external.port) | toJson }}
            {{- else }}
            - name: TOPICFS_KAFKA
              value: "[::]:9092"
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
            {{- if $hasSecurity }}
            - name: TOPICFS_SECURITY
              value: {{ printf "/etc/topicfs/security/%s" ($security.key | default "security.properties") | toJson }}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- with .Values.extraEnvFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: http, containerPort: 8080}
            - {name: cluster, containerPort: 9311}
            {{- if .Values.external.enabled }}
            - {name: external, containerPort: 9094}
            {{- end }}
          # A rolling update deletes a pod even if one with a lower ordinal is down. The broker
          # therefore keeps serving until the cluster can do without it.
          lifecycle:
            # Disruption budgets ignore minReadySeconds, and so do parallel updates in older
            # versions of Kubernetes. The hook therefore also waits for that time.
            preStop:
              exec:
                command: [topicfs, prepare-stop, /data]
          # A new pod is not ready before its replicas have caught up, and a rolling update waits
          # for that. This probe also delays the liveness probe, and never gives up.
          startupProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2147483647
          # /livez does not depend on a quorum, which a restart would not bring back.
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            # A hung broker responds neither to the preStop hook nor to SIGTERM.
            terminationGracePeriodSeconds: 30
          # A broker that falls behind later still serves clients, so it stays in the Service.
          readinessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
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
            {{- if $hasSecurity }}
            - {name: security, mountPath: /etc/topicfs/security, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
        {{- range .Values.sidecars }}
        - {{ toJson . }}
        {{- end }}
      {{- with .Values.initContainers }}
      initContainers: {{ toJson . }}
      {{- end }}
      volumes:
        {{- $certs := required "set certificatesSecret to a Secret with the brokers' certificates" .Values.certificatesSecret }}
        {{- range $volume, $secret := dict "certs" $certs "tokens" .Values.tokensSecret "tls" .Values.tlsSecret "security" $security.secret }}
        {{- if $secret }}
        - name: {{ $volume }}
          secret:
            secretName: {{ toJson $secret }}
            defaultMode: 288 # 0440
        {{- end }}
        {{- end }}
        {{- with $security.configMap }}
        - name: security
          configMap:
            name: {{ toJson . }}
            defaultMode: 288 # 0440
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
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
