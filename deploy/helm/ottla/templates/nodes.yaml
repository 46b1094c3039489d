{{- $selector := include "ottla.selector" . }}
{{- $listeners := include "ottla.clientListeners" . | fromJsonArray }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "ottla.fullname" . }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: node
  {{- if .Values.security.enabled }}
  annotations:
    # Lets an upgrade notice a change that running nodes cannot follow.
    ottla/security: {{ include "ottla.stage" . | quote }}
    ottla/security-port-offset: {{ int .Values.security.portOffset | quote }}
  {{- end }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "ottla.headless" . }}
  # Start all pods at once: none becomes ready until there is a quorum.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.updateStrategy.minReadySeconds }}
  updateStrategy:
    # Replace pods from the highest ordinal down, waiting for each to be ready.
    type: RollingUpdate
    rollingUpdate:
      partition: {{ .Values.updateStrategy.partition }}
  {{- if .Values.persistence.enabled }}
  # Never delete data automatically.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  {{- end }}
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "ottla.labels" . | nindent 8 }}
        app.kubernetes.io/component: node
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        # Nodes read their settings at startup, so a change must trigger a rolling restart.
        checksum/config: {{ include (print $.Template.BasePath "/config.yaml") . | sha256sum }}
        {{- if .Values.metrics.annotations }}
        prometheus.io/scrape: "true"
        prometheus.io/port: {{ .Values.ports.http | quote }}
        prometheus.io/path: /metrics
        {{- if include "ottla.securesHttp" . }}
        prometheus.io/scheme: https
        {{- end }}
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "ottla.serviceAccount" . }}
      automountServiceAccountToken: false
      # A service called "kafka" would inject variables such as KAFKA_PORT, which look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.shutdown.graceSeconds }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .Values.affinity }}
      affinity:
        {{- toYaml .Values.affinity | nindent 8 }}
      {{- else if eq .Values.antiAffinity "required" }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- $selector | nindent 18 }}
      {{- else if eq .Values.antiAffinity "preferred" }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- $selector | nindent 20 }}
      {{- end }}
      topologySpreadConstraints:
        {{- if .Values.topologySpreadConstraints }}
        {{- toYaml .Values.topologySpreadConstraints | nindent 8 }}
        {{- else }}
        - maxSkew: 1
          topologyKey: {{ .Values.rack.label }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- $selector | nindent 14 }}
        {{- end }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      initContainers:
        - name: prepare
          image: {{ include "ottla.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [node, /etc/ottla/prepare.mjs]
          env:
            - name: NODE_NUMBER
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            - name: CONTROLLERS
              value: {{ .Values.controllers | quote }}
            - name: SETTINGS_OF_ALL
              value: /etc/ottla/server.properties
            - name: SETTINGS
              value: /mnt/shared/config/server.properties
            {{- if .Values.security.enabled }}
            - name: ADMIN_SECRET
              value: /var/run/ottla/admin
            - name: CA_FILE
              value: /var/run/ottla/tls/ca.crt
            {{- if .Values.security.portOffset }}
            # Not in the ConfigMap: a pod that is recreated before its turn must keep the settings of its own step.
            - name: SECURITY_SETTINGS
              value: {{ include "ottla.securityLines" . | trim | quote }}
            {{- end }}
            {{- end }}
            {{- if eq .Values.rack.source "node" }}
            - name: RACK_LABEL
              value: {{ .Values.rack.label | quote }}
            - name: MACHINE
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: KUBERNETES_API
              value: https://kubernetes.default.svc
            - name: API_TOKEN_FILE
              value: /var/run/secrets/kubernetes.io/serviceaccount/token
            # Makes Node trust the certificate of the Kubernetes API.
            - name: NODE_EXTRA_CA_CERTS
              value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
            {{- end }}
            {{- if .Values.external.enabled }}
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: INSIDE_LISTENER
              value: {{ include "ottla.insideAdvertised" . }}
            - name: EXTERNAL_LISTENERS
              value: {{ range $index, $_ := $listeners }}{{ if $index }},{{ end }}{{ .external }}+{{ int .offset }}{{ end }}
            - name: EXTERNAL_HOSTS
              value: {{ join "," .Values.external.hosts | quote }}
            - name: MACHINE_ADDRESS
              valueFrom: { fieldRef: { fieldPath: status.hostIP } }
            {{- if eq .Values.external.type "NodePort" }}
            - name: EXTERNAL_FIRST_PORT
              value: {{ .Values.external.firstNodePort | quote }}
            {{- else }}
            - name: EXTERNAL_PORT
              value: {{ .Values.external.port | quote }}
            {{- end }}
            {{- end }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 256Mi }
          volumeMounts:
            - { name: config, mountPath: /etc/ottla, readOnly: true }
            - { name: shared, mountPath: /mnt/shared/config }
            {{- if .Values.security.enabled }}
            - { name: admin, mountPath: /var/run/ottla/admin, readOnly: true }
            {{- end }}
            {{- if eq .Values.rack.source "node" }}
            - { name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
            {{- end }}
      containers:
        - name: ottla
          image: {{ include "ottla.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          ports:
            {{- range $listeners }}
            - { name: {{ .insidePort }}, containerPort: {{ add $.Values.ports.kafka .offset }} }
            {{- end }}
            - { name: peer, containerPort: {{ .Values.ports.peer }} }
            - { name: http, containerPort: {{ .Values.ports.http }} }
            {{- if (.Values.schemaRegistry).enabled }}
            - { name: schemas, containerPort: {{ .Values.schemaRegistry.port }} }
            {{- end }}
            {{- if .Values.external.enabled }}
            {{- range $listeners }}
            - { name: {{ .externalPort }}, containerPort: {{ add $.Values.ports.external .offset }} }
            {{- end }}
            {{- end }}
            {{- range $extra := untilStep 1 (int (include "ottla.brokersMax" $)) 1 }}
            {{- range $listeners }}
            - { name: {{ .insidePort }}-{{ $extra }}, containerPort: {{ add $.Values.ports.kafka .offset (mul 10 $extra) }} }
            {{- end }}
            - { name: peer-{{ $extra }}, containerPort: {{ add $.Values.ports.peer (mul 10 $extra) }} }
            - { name: http-{{ $extra }}, containerPort: {{ add $.Values.ports.http (mul 10 $extra) }} }
            {{- if $.Values.external.enabled }}
            {{- range $listeners }}
            - { name: {{ .externalPort }}-{{ $extra }}, containerPort: {{ add $.Values.ports.external .offset (mul 10 $extra) }} }
            {{- end }}
            {{- end }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: KAFKA_NODE_ID
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            - name: CLUSTER_ID
              valueFrom: { configMapKeyRef: { name: {{ include "ottla.clusterConfigMap" . }}, key: clusterId } }
            - name: KAFKA_CONTROLLER_QUORUM_VOTERS
              value: {{ include "ottla.voters" . }}
            - name: KAFKA_LISTENERS
              value: {{ include "ottla.listeners" . }}
            {{- if not .Values.external.enabled }}
            - name: KAFKA_ADVERTISED_LISTENERS
              value: {{ include "ottla.insideAdvertised" . }}
            {{- end }}
            - name: KAFKA_LISTENER_SECURITY_PROTOCOL_MAP
              value: {{ include "ottla.protocols" . }}
            - name: KAFKA_CONTROLLER_LISTENER_NAMES
              value: CONTROLLER
            - name: KAFKA_OTTLA_PEER_ADVERTISED_LISTENER
              value: {{ include "ottla.ownHost" . }}:{{ .Values.ports.peer }}
            - name: KAFKA_OTTLA_HTTP_LISTENER
              value: {{ printf "%s:%d" (include "ottla.listenHost" .) (int .Values.ports.http) | quote }}
            {{- if (.Values.schemaRegistry).enabled }}
            - name: KAFKA_OTTLA_SCHEMAS_LISTENER
              value: {{ printf "%s:%d" (include "ottla.listenHost" .) (int .Values.schemaRegistry.port) | quote }}
            - name: KAFKA_OTTLA_SCHEMAS_ADVERTISED_LISTENER
              value: {{ include "ottla.ownHost" . }}:{{ .Values.schemaRegistry.port }}
            {{- end }}
            {{- if ne (include "ottla.brokersMax" .) "1" }}
            - name: KAFKA_OTTLA_BROKERS_PER_NODE
              value: {{ .Values.brokersPerNode | quote }}
            {{- end }}
            # Avoid the volume's root, which may contain folders such as lost+found.
            - name: KAFKA_LOG_DIRS
              value: /var/lib/kafka/data/logs
            {{- if eq .Values.rack.source "pod" }}
            - name: KAFKA_BROKER_RACK
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['{{ .Values.rack.label }}']" } }
            {{- end }}
            # For the command line in the pod: kubectl exec ... -- ottla cluster status
            - name: KAFKA_BOOTSTRAP
              value: {{ include "ottla.bootstrap" . }}
            {{- if include "ottla.logsIn" . }}
            - name: OTTLA_COMMAND_CONFIG
              value: /mnt/shared/config/client.properties
            {{- end }}
            {{- if .Values.security.enabled }}
            # For the preStop hook. All nodes have the same certificate, so one name verifies any of them.
            - name: METRICS_TOKEN_FILE
              value: /mnt/shared/config/metrics-token
            - name: METRICS_CA_FILE
              value: /var/run/ottla/tls/ca.crt
            - name: METRICS_SERVER_NAME
              value: {{ include "ottla.hostOf" (dict "root" . "node" 0) }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- $http := "{ path: %s, port: http }" }}
          startupProbe:
            httpGet: {{ printf $http "/livez" }}
            {{- toYaml .Values.probes.startup | nindent 12 }}
          livenessProbe:
            httpGet: {{ printf $http "/livez" }}
            {{- toYaml .Values.probes.liveness | nindent 12 }}
          readinessProbe:
            httpGet: {{ printf $http "/readyz" }}
            {{- toYaml .Values.probes.readiness | nindent 12 }}
          lifecycle:
            preStop:
              exec:
                command:
                  - node
                  - /etc/ottla/before-stop.mjs
                  - {{ .Values.shutdown.waitSeconds | quote }}
                  {{- $schemes := list (ternary "https" "http" .Values.security.enabled) }}
                  {{- if and .Values.security.enabled .Values.security.portOffset }}
                  {{- /* While the last step rolls out, each node answers only one of the two. */}}
                  {{- $schemes = list "https" "http" }}
                  {{- end }}
                  # This name resolves to all nodes.
                  {{- range $scheme := $schemes }}
                  {{- range $extra := until (int (include "ottla.brokersMax" $)) }}
                  - {{ $scheme }}://{{ include "ottla.headless" $ }}.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}:{{ add $.Values.ports.http (mul 10 $extra) }}/metrics
                  {{- end }}
                  {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/kafka/data }
            - { name: shared, mountPath: /mnt/shared/config, readOnly: true }
            - { name: config, mountPath: /etc/ottla, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- if .Values.security.enabled }}
            # Whole folders: Kubernetes does not update a file that is mounted with subPath.
            - { name: tls, mountPath: /var/run/ottla/tls, readOnly: true }
            - { name: admin, mountPath: /var/run/ottla/admin, readOnly: true }
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ include "ottla.fullname" . }}-config
        - name: shared
          emptyDir: { sizeLimit: 1Mi{{ if .Values.security.enabled }}, medium: Memory{{ end }} }
        {{- if .Values.security.enabled }}
        # Mode 0440: the pod reads them through its fsGroup.
        - name: tls
          secret: { secretName: {{ include "ottla.tlsSecret" . }}, defaultMode: 288 }
        - name: admin
          secret: { secretName: {{ include "ottla.adminSecret" . }}, defaultMode: 288 }
        {{- end }}
        - name: tmp
          emptyDir: { sizeLimit: 256Mi }
        {{- if eq .Values.rack.source "node" }}
        # Mounted only in the init container.
        - name: token
          projected:
            sources:
              - serviceAccountToken: { path: token, expirationSeconds: 3600 }
              - configMap:
                  name: kube-root-ca.crt
                  items:
                    - { key: ca.crt, path: ca.crt }
        {{- end }}
        {{- if not .Values.persistence.enabled }}
        - name: data
          emptyDir: {}
        {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        # No version label here, because the claims of a StatefulSet are immutable.
        labels:
          {{- $selector | nindent 10 }}
        {{- with .Values.persistence.annotations }}
        annotations:
          {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes:
          {{- toYaml .Values.persistence.accessModes | nindent 10 }}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
  {{- end }}
