# Nodes of the cluster; the id of each is the number of its pod.
replicas: 3

# The first so many nodes are controllers too, and vote on the metadata; nodes beyond them are brokers only. Fixed when the
# cluster is installed. 3 votes outlive one dead node, 5 outlive two. It cannot be changed by an upgrade: see docs/operate/helm.md.
controllers: 3

# 22 characters of URL-safe base64 (16 bytes). Empty: made at the first install, and kept. Where charts are only rendered
# (helm template, Argo CD) it must be given, since nothing can be looked up there.
clusterId: ""

nameOverride: ""
fullnameOverride: ""

image:
  repository: ottla
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Settings of all nodes, by Kafka's names (docs/reference/config.md); what makes a node itself (ids, listeners, folders) is the
# chart's. They are written into the file that the image reads.
config: {}
#  num.partitions: 6
#  log.retention.hours: 72

# Further environment of the nodes, as in a pod: name and value, or name and valueFrom.
extraEnv: []

# Domain of the Kubernetes cluster.
clusterDomain: cluster.local

# Address that nodes listen on; "::" where pods have IPv6 addresses only.
listenAddress: 0.0.0.0

ports:
  kafka: 9092
  # The controller listener: gRPC between the nodes.
  peer: 9093
  http: 8080
  # The listener for clients outside, when external.enabled.
  external: 9094

# The service that clients inside begin with.
service:
  type: ClusterIP
  annotations: {}

# One service a broker, for clients outside of the Kubernetes cluster.
external:
  enabled: false
  # NodePort or LoadBalancer.
  type: NodePort
  # NodePort: broker N is at firstNodePort + N.
  firstNodePort: 32092
  # LoadBalancer: the port of every broker's load balancer.
  port: 9094
  # What clients outside are told, one host a broker in the order of their numbers; or one for all with NodePort. Empty,
  # with NodePort: the address of the machine that the pod is on.
  hosts: []
  annotations: {}
  # One map a broker, over `annotations`: for example the name that external-dns should give its load balancer.
  annotationsOf: []
  loadBalancerSourceRanges: []

rack:
  # node: the label of the machine that the pod is on, read by an init container (needs leave to read nodes).
  # pod: the same label of the pod itself, where Kubernetes copies it there (1.35 and newer do).
  # none: brokers have no rack.
  source: node
  label: topology.kubernetes.io/zone

persistence:
  # false: data is gone with the pod. For trying out only.
  enabled: true
  size: 20Gi
  storageClass: ""
  accessModes: [ReadWriteOnce]
  annotations: {}

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2Gi

# A pod that is asked to end first waits until no partition lacks a replica in sync, at most waitSeconds, so that a rolling
# restart never takes the second replica away. Then the node hands over what it leads and stops (up to 15 s).
shutdown:
  waitSeconds: 60
  graceSeconds: 120

updateStrategy:
  # Nodes are replaced one by one, the highest number first. Only pods from this number on are replaced: try a new version on
  # one node with replicas - 1, go on with 0.
  partition: 0
  # How long a node must be ready before the next is replaced.
  minReadySeconds: 10

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

probes:
  # A node recovers its logs before it answers; 30 minutes for that.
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

# How strictly pods of one cluster avoid one machine: required, preferred or none. Not used when `affinity` is given.
antiAffinity: required
affinity: {}
# Empty: spread over zones as evenly as can be had.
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
  # Empty: the name of the release.
  name: ""
  annotations: {}

metrics:
  # prometheus.io/scrape, port and path on the pods.
  annotations: false
  serviceMonitor:
    # Needs the Prometheus operator.
    enabled: false
    interval: 15s
    labels: {}

# Lets only the pods of this cluster reach the port between the nodes, which knows no passwords yet.
networkPolicy:
  enabled: false
