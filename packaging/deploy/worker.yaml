# Workers that log in with their service account, under the `restricted` Pod Security Standard.
# docs/operations/kubernetes.md explains the setup. Replace the image and the command with your own.
apiVersion: v1
kind: ServiceAccount
metadata: {name: worker}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/component: worker}
  template:
    metadata:
      labels: {app.kubernetes.io/component: worker}
    spec:
      serviceAccountName: worker
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10000
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: worker
          image: localhost/topicfs:0.6.0
          # Each job of the queue `copy` appends its record from `jobs` to `done`.
          command: [topicfs, work, copy, jobs, --, topicfs, file, write, topics/done/all]
          env:
            - {name: TOPICFS_URL, value: "https://topicfs.streams.svc.cluster.local:8080"}
            - {name: TOPICFS_TOKEN_FILE, value: /etc/topicfs/login/token}
            - {name: TOPICFS_CA_FILE, value: /etc/topicfs/login/ca.pem}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: login, mountPath: /etc/topicfs/login, readOnly: true}
      volumes:
        - name: login
          projected:
            sources:
              - serviceAccountToken: {path: token, audience: topicfs}
              - configMap: {name: topicfs-ca}
