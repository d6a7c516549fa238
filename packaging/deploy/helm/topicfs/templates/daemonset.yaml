{{- if .Values.mounts.enabled }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ include "topicfs.name" . }}-mount
  labels:
    {{- include "topicfs.labels" (list . "mount") | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "topicfs.selector" (list . "mount") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "topicfs.labels" (list . "mount") | nindent 8 }}
    spec:
      {{- include "topicfs.pod" . | nindent 6 }}
      # The mount must see the process IDs and supplementary groups of its callers in other pods.
      hostPID: true
      securityContext:
        runAsUser: 0
        runAsGroup: 0
      nodeSelector: {{ toJson .Values.mounts.nodeSelector }}
      tolerations: {{ toJson .Values.mounts.tolerations }}
      initContainers:
        # Each mount needs a certificate of its own. Only this container sees ca.key.
        - name: certificate
          {{- include "topicfs.image" . | nindent 10 }}
          args: [cert, --uids, all, /certs, $(POD_NAME)@$(POD_NAME)]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
          resources: {{ toJson .Values.mounts.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: certs, mountPath: /certs}
            - {name: authority, mountPath: /certs/ca.pem, subPath: ca.pem, readOnly: true}
            - {name: authority, mountPath: /certs/ca.key, subPath: ca.key, readOnly: true}
      containers:
        - name: mount
          {{- include "topicfs.image" . | nindent 10 }}
          args: [mount, --from-env]
          env:
            {{- include "topicfs.env" . | nindent 12 }}
            - name: TOPICFS_MOUNT
              value: /mnt/topicfs
            - name: TOPICFS_NAME
              value: $(POD_NAME)
            - name: TOPICFS_BOOTSTRAP
              value: {{ regexReplaceAll "[0-9]+@" (include "topicfs.cluster" .) "" | toJson }}
          readinessProbe:
            exec:
              command: [topicfs, file, /mnt/topicfs, cat, cluster/controller]
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson .Values.mounts.resources }}
          # Kubernetes allows Bidirectional only in a privileged container.
          securityContext:
            privileged: true
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: host, mountPath: /mnt, mountPropagation: Bidirectional}
            - {name: certs, mountPath: /certs}
            - {name: authority, mountPath: /certs/ca.pem, subPath: ca.pem, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: host
          hostPath:
            path: {{ toJson .Values.mounts.hostPath }}
            type: DirectoryOrCreate
        - name: authority
          secret:
            secretName: {{ required "set mounts.authoritySecret to a Secret with ca.pem and ca.key" .Values.mounts.authoritySecret | toJson }}
            defaultMode: 256 # 0400
        - name: certs
          emptyDir: {medium: Memory}
        - name: tmp
          emptyDir: {}
{{- end }}
