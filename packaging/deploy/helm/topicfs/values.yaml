# docs/operations/kubernetes.md explains how to create the Secrets and install the chart.

image:
  # Push the image from `make image` to your registry, and name it here.
  repository: localhost/topicfs
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# Pod N is the broker with node ID N + 1.
replicas: 3
clusterDomain: cluster.local
# For all Services. PreferDualStack gives them addresses of both families. By default they have the
# cluster's primary family. The brokers always listen on both.
ipFamilyPolicy: ""
ipFamilies: []

# Required. A Secret with ca.pem, and with ID.pem and ID.key for each broker, from `topicfs cert`.
certificatesSecret: ""
# A Secret whose key `tokens` has one `TOKEN UID` pair per line.
tokensSecret: ""
# Accepts logins as the users in cluster/users. Set this, tokensSecret, both, or anonymous.
users: false
# Lets every client that can reach a broker act as the broker's user, without a token.
anonymous: false
# A Secret with tls.crt and tls.key, which enables TLS for Kafka and HTTP clients.
tlsSecret: ""
# A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, for the setting remote.storage.url.
# IRSA and EKS Pod Identity need only serviceAccount instead.
awsSecret: ""

# The file of --security, with the settings for OIDC, certificate names and listeners.
# See single-sign-on.md and authentication.md in docs/operations/.
# Name a Secret or a ConfigMap, which is mounted at /etc/topicfs/security. Requires users.
security:
  secret: ""
  configMap: ""
  key: security.properties

# The account of the brokers and the mounts. They do not use the Kubernetes API.
serviceAccount:
  create: false
  # The default is the StatefulSet's name with create, and otherwise the namespace's default account.
  name: ""
  # For IRSA: `eks.amazonaws.com/role-arn: ARN`.
  annotations: {}

# Broker settings, such as `log.retention.hours: 48`. Quote numbers with more than 15 digits.
settings: {}
logLevel: info

storage:
  size: 10Gi
  # The default is the cluster's default storage class.
  className: ""

resources:
  requests:
    cpu: 100m
    memory: 128Mi

zones:
  # The node label across which the brokers are spread. The pod label of the same name becomes the
  # broker's rack.
  label: topology.kubernetes.io/zone
  # DoNotSchedule makes the spread mandatory.
  whenUnsatisfiable: ScheduleAnyway

nodeSelector: {}
tolerations: []
podAnnotations: {}

# Added to the broker's container and pod as they are, in the format of Kubernetes.
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
# Sidecars may stop before the broker does. Put one that the broker needs, such as a proxy, in
# initContainers with restartPolicy: Always.
initContainers: []
sidecars: []

# A deleted broker pod keeps running until the cluster can do without it, but at most this long.
# After that, a rolling update stops it even if that costs the quorum. Keep this below the deadline
# of a node autoscaler, such as Karpenter's terminationGracePeriod.
terminationGracePeriodSeconds: 3600

# A replaced pod has a new address. For this long it leads no partitions, and no other broker stops.
# It must exceed the sum of the DNS caches: 30 s each in CoreDNS and in Java.
minReadySeconds: 65

# A second Kafka listener for clients outside Kubernetes, with one Service per broker.
# It requires tlsSecret.
external:
  enabled: false
  # Each broker advertises POD.DOMAIN:PORT. That name must resolve to the Service POD-external.
  domain: ""
  port: 9094
  serviceType: LoadBalancer
  # Local preserves the clients' addresses. This value and the next require LoadBalancer.
  externalTrafficPolicy: ""
  # CIDR blocks that may connect. By default all may.
  loadBalancerSourceRanges: []
  annotations: {}

# Requires the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}
  # A Secret whose key `token` is one of the tokens. Required unless anonymous is true.
  # Its user needs the ACL `describe` on `cluster` to see the metrics of all topics and groups.
  tokenSecret: ""
  # The endpoint's tlsConfig, used if tlsSecret is set.
  tlsConfig: {}

# A privileged DaemonSet that mounts the topics at HOSTPATH/topicfs on every node.
# Root in any pod that uses this mount is root on every topic.
mounts:
  enabled: false
  hostPath: /run/topicfs
  # A Secret with the cluster's ca.pem and ca.key. An init container issues the pod's certificate.
  authoritySecret: ""
  resources:
    requests:
      cpu: 50m
      memory: 64Mi
  nodeSelector: {}
  tolerations: []
