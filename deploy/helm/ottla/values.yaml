# Number of nodes. A node's id is its pod's ordinal.
replicas: 3

# Broker processes in each pod: a number, or auto for one per core and 512 MiB within resources.limits, up to 16. Each
# uses about one core, so raise `resources` with it. Drain brokers before you lower it: see docs/operate/cores.md.
brokersPerNode: 1

# How many of the nodes are also controllers; the rest are brokers only. Three tolerate one failure, and five tolerate
# two. An upgrade cannot change this value: see docs/operate/helm.md.
controllers: 3

# 16 bytes as 22 characters of URL-safe base64. If empty, an id is generated at the first install and kept. You must set
# it if you only render the chart (helm template, Argo CD), because the stored id cannot be looked up then.
clusterId: ""

nameOverride: ""
fullnameOverride: ""

image:
  repository: ottla
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Settings for all nodes, by their Kafka names (docs/reference/config.md). The chart sets ids, listeners and folders
# itself.
config: {}
#  num.partitions: 6
#  log.retention.hours: 72

# TLS, logins and ACLs, with everything denied by default. `ottla security init --for helm` writes the two secrets. See
# docs/operate/security/deploy.md.
security:
  enabled: false
  # A secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. Defaults to FULLNAME-tls.
  tlsSecret: ""
  # If set, cert-manager fills that secret from this issuer, such as { name: private-ca, kind: ClusterIssuer }.
  issuerRef: {}
  # A secret with `password`, for the user admin, and `metrics-token`, for /metrics. Defaults to FULLNAME-admin.
  adminSecret: ""
  # Gives Connect, the console, the mirror and the backup users of their own instead of the admin, and Connect's REST
  # API TLS. With auto, a new release has it, and an existing one stays as it is. If you only render the chart (helm
  # template, Argo CD), set it to true, and create its secrets. See docs/operate/helm.md. To change a password, edit the
  # secret FULLNAME-users, upgrade (with Argo CD, delete the job instead), and restart that component.
  leastPrivilege: auto
  # To secure a running cluster without an outage, set this to `listener`, then to `peers`, and then to "" again. See
  # docs/operate/security/enable.md.
  step: ""
  # Added to every port for Kafka clients, including the external ones, to get the secured port. The steps need it,
  # because they keep the open ports; leave it set afterwards.
  portOffset: 0

# Extra environment variables for the nodes, as in a pod spec: name with value or valueFrom.
extraEnv: []
# More volumes for the nodes' pods, their mounts in the node's container, and more containers, all as in a pod spec. The
# containers of a node's pod see each other's processes. The upgrade check gets all of these except extraContainers.
extraVolumes: []
extraVolumeMounts: []
extraInitContainers: []
extraContainers: []

# Domain of the Kubernetes cluster.
clusterDomain: cluster.local

# The address that nodes listen on. Use "::" if pods have only IPv6 addresses.
listenAddress: 0.0.0.0

ports:
  kafka: 9092
  # The controller listener: gRPC between the nodes.
  peer: 9093
  http: 8080
  # The listener for external clients, if external.enabled is true.
  external: 9094

# A Confluent-compatible schema registry on every node, for clients inside Kubernetes. It is also a port of the
# bootstrap service. With security.enabled, it has the same TLS, logins and ACLs as the Kafka listener.
schemaRegistry:
  enabled: false
  port: 8081

# The bootstrap service for clients inside Kubernetes.
service:
  type: ClusterIP
  annotations: {}

# One service per broker, for clients outside Kubernetes.
external:
  enabled: false
  # NodePort or LoadBalancer.
  type: NodePort
  # NodePort: broker N uses firstNodePort + N.
  firstNodePort: 32092
  # LoadBalancer: the port of every broker's load balancer.
  port: 9094
  # The hosts advertised to external clients: one per broker, in order of id. With NodePort, you can also give one host
  # for all brokers, or none to advertise the address of each pod's machine.
  hosts: []
  annotations: {}
  # One map per broker, merged over `annotations`: for example, a hostname for external-dns.
  annotationsOf: []
  loadBalancerSourceRanges: []

rack:
  # node: the label of the pod's Kubernetes node, read by an init container (needs permission to get nodes).
  # pod: the same label on the pod itself, where Kubernetes 1.35 and newer copy it.
  # none: brokers have no rack.
  source: node
  label: topology.kubernetes.io/zone

persistence:
  # If false, data is lost when the pod is deleted. Use that only for experiments.
  enabled: true
  # To raise it later, see docs/operate/helm.md.
  size: 20Gi
  storageClass: ""
  accessModes: [ReadWriteOnce]
  annotations: {}

# Where topics with remote.storage.enable=true keep their old records. See docs/operate/tiered-storage.md.
tieredStorage:
  # Set one of the two: s3://BUCKET/PREFIX, or a ReadWriteMany PersistentVolumeClaim, which all nodes mount.
  url: ""
  existingClaim: ""
  # A secret whose keys become variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and, for other stores than
  # Amazon's, AWS_ENDPOINT_URL. Restart the pods after a change. For a cloud role, use serviceAccount.annotations.
  credentialsSecret: ""

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2Gi

# A terminating pod first waits up to waitSeconds until all replicas are in sync and the other nodes have run for 30 s,
# so that it does not stop too soon after another. The node then hands over leadership and exits, which takes up to 15 s.
shutdown:
  waitSeconds: 60
  graceSeconds: 120

# Refuses an upgrade that has invalid settings, removes a broker with replicas, or stops a node while another is down.
upgradeChecks: true

updateStrategy:
  # RollingUpdate, or OnDelete to replace only the pods that you delete.
  type: RollingUpdate
  # Only pods with this ordinal or higher are replaced, highest first. Set it to replicas - 1 to try a new version on
  # one node, and then to 0 to continue.
  partition: 0
  # How long a node must be ready before the next is replaced. Keep it at least as long as DNS answers are cached (30 s
  # in CoreDNS), or partitions move to a pod that clients still look for at its old address.
  minReadySeconds: 30

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

probes:
  # A node recovers its logs before it responds. Allow 30 minutes for that.
  startup:
    periodSeconds: 5
    failureThreshold: 360
    timeoutSeconds: 3
  liveness:
    periodSeconds: 10
    failureThreshold: 6
    timeoutSeconds: 5
  readiness:
    periodSeconds: 5
    failureThreshold: 2
    timeoutSeconds: 3

# How strictly to keep pods on separate machines: required, preferred or none. Ignored if `affinity` is set.
antiAffinity: required
affinity: {}
# If empty, pods are spread across zones as evenly as possible.
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""

podAnnotations: {}
podLabels: {}

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

serviceAccount:
  create: true
  # Defaults to the release's name.
  name: ""
  annotations: {}

metrics:
  # Adds the prometheus.io/scrape, port and path annotations to the pods. With security.enabled, your scrape
  # configuration must supply the CA and the token.
  annotations: false
  serviceMonitor:
    # Needs the Prometheus operator.
    enabled: false
    interval: 15s
    labels: {}
  # Alerts for this release, as a PrometheusRule. See docs/operate/alerts.md.
  rules:
    enabled: false
    labels: {}
    # Names of alerts to leave out.
    disabled: []
    # Where you host Ottla's docs folder. Each alert's runbook_url starts with it.
    docsUrl: ""
  # A Grafana dashboard, as a ConfigMap with the label grafana_dashboard=1 that Grafana's sidecar looks for.
  dashboard:
    enabled: false
    labels: {}
    annotations: {}

# Restricts the peer port to this cluster's pods. Without security.enabled, nothing else protects it.
networkPolicy:
  enabled: false

# The web console, as a Deployment with a ClusterIP service on port 9095. See docs/operate/console/deploy.md.
console:
  enabled: false
  # A secret with `token`, which visitors must enter: at least 16 characters. Defaults to FULLNAME-console.
  tokenSecret: ""
  # Refuses every change. Visitors can still read records. If false, the chart's user for it has the role admin.
  readOnly: true
  # Host names under which it is opened, such as that of an Ingress. localhost and IP addresses always work.
  allowedHosts: []
  # The URL of a Connect worker to show. Defaults to the chart's own workers.
  connectUrl: ""
  # An existing user whose rights visitors have, and a secret with its `password`. Otherwise, see security.leastPrivilege.
  user: ""
  passwordSecret: ""
  resources:
    requests:
      cpu: 50m
      memory: 128Mi
    limits:
      memory: 512Mi

# Connect workers, as a Deployment with a ClusterIP service on port 8083. See docs/operate/helm.md.
connect:
  enabled: false
  replicas: 2
  # An image with your own connectors, as REPOSITORY:TAG. Defaults to the nodes' image.
  image: ""
  # Worker settings (docs/reference/connectors.md). group.id defaults to `connect`.
  config: {}
  # A secret with `token`, which callers of the REST API must send: at least 16 characters. With security.enabled, it
  # defaults to FULLNAME-connect.
  tokenSecret: ""
  # For HTTPS, a secret with tls.crt, tls.key and ca.crt. The certificate must name
  # FULLNAME-connect.NAMESPACE.svc.CLUSTER_DOMAIN and, for requests between workers, *.NAMESPACE.pod.CLUSTER_DOMAIN.
  # With security.leastPrivilege, it defaults to FULLNAME-connect-tls, which the chart or cert-manager fills.
  tlsSecret: ""
  # For the user of security.leastPrivilege: the topics that sinks may read, and those that sources and dead-letter queues
  # may create and write. A name that ends in * is a prefix.
  reads: ["*"]
  writes: ["*"]
  # An existing user to log in as instead, and a secret with its `password`.
  user: ""
  passwordSecret: ""
  # An existing service account, such as one that may access S3.
  serviceAccountName: ""
  podAnnotations: {}
  podLabels: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  extraInitContainers: []
  extraContainers: []
  resources:
    requests:
      cpu: 100m
      memory: 256Mi
    limits:
      memory: 1Gi

# Copies another cluster into this one, with `ottla mirror run` in a Deployment. See docs/operate/helm.md.
mirror:
  enabled: false
  # Brokers of the source, as HOST:PORT,HOST:PORT.
  from: ""
  # A secret with `client.properties` for the source's TLS and login, mounted at /var/run/ottla/source. That file can
  # name the secret's other keys as files, and variables of extraEnv as ${env:NAME}. Restart the pod after a change.
  fromSecret: ""
  # Such as --topics=orders or --throttle=20M.
  extraArgs: []
  extraEnv: []
  # An existing user of this cluster, and a secret with its `password`. Otherwise, see security.leastPrivilege.
  user: ""
  passwordSecret: ""
  resources:
    requests:
      cpu: 100m
      memory: 256Mi
    limits:
      memory: 512Mi

# Backs up this cluster, with `ottla backup run` in a Deployment. See docs/operate/backup.md.
backup:
  enabled: false
  # Set one of the two: s3://BUCKET/PREFIX, or a PersistentVolumeClaim, which is mounted at /backup.
  url: ""
  existingClaim: ""
  # The interval between checkpoints.
  every: 5m
  # How long checkpoints are kept. If empty, nothing is deleted.
  keep: 7d
  # A secret whose keys become variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and, for other stores than
  # Amazon's, AWS_ENDPOINT_URL. Restart the pod after a change.
  credentialsSecret: ""
  # An existing service account that may access the bucket.
  serviceAccountName: ""
  # With a schedule such as "0 3 * * *", a CronJob prunes the bucket with these credentials, and the Deployment needs no
  # right to delete.
  prune:
    schedule: ""
    credentialsSecret: ""
    serviceAccountName: ""
  # Stops the backup and leaves its pod idle, with the admin's login, for `kubectl exec ... -- ottla backup restore`.
  restoring: false
  # Such as --exclude-topics=logs or --throttle=20M.
  extraArgs: []
  extraEnv: []
  # An existing user of this cluster, and a secret with its `password`. Otherwise, see security.leastPrivilege.
  user: ""
  passwordSecret: ""
  resources:
    requests:
      cpu: 100m
      memory: 256Mi
    limits:
      memory: 512Mi
