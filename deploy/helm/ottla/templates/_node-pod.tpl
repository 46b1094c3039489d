{{/*
The nodes' pod template. It contains its settings and scripts, because a ConfigMap would be shared by all revisions: a
pod that is recreated before its turn must start as it did before.
*/}}
{{- define "ottla.nodePod" -}}
{{- $selector := include "ottla.selector" . -}}
{{- $listeners := include "ottla.clientListeners" . | fromJsonArray -}}
metadata:
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: node
    {{- with .Values.podLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  annotations:
    # Tells the next upgrade which pods it will replace.
    checksum/pod: pending
    kubectl.kubernetes.io/default-container: ottla
    {{- if .Values.metrics.annotations }}
    prometheus.io/scrape: "true"
    prometheus.io/port: {{ .Values.ports.http | quote }}
    prometheus.io/path: /metrics
    {{- if include "ottla.securesHttp" . }}
    prometheus.io/scheme: https
    {{- end }}
    {{- end }}
    {{- with .Values.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  serviceAccountName: {{ include "ottla.serviceAccount" . }}
  automountServiceAccountToken: false
  # A service called "kafka" would inject variables such as KAFKA_PORT, which look like settings.
  enableServiceLinks: false
  # Process 1 cannot be killed or paused from inside its container, as `ottla failover` does with the node.
  shareProcessNamespace: true
  terminationGracePeriodSeconds: {{ .Values.shutdown.graceSeconds }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.priorityClassName }}
  priorityClassName: {{ . }}
  {{- end }}
  {{- with .Values.nodeSelector }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if .Values.affinity }}
  affinity:
    {{- toYaml .Values.affinity | nindent 4 }}
  {{- else if eq .Values.antiAffinity "required" }}
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              {{- $selector | nindent 14 }}
  {{- else if eq .Values.antiAffinity "preferred" }}
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                {{- $selector | nindent 16 }}
  {{- end }}
  topologySpreadConstraints:
    {{- if .Values.topologySpreadConstraints }}
    {{- toYaml .Values.topologySpreadConstraints | nindent 4 }}
    {{- else }}
    - maxSkew: 1
      topologyKey: {{ .Values.rack.label }}
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels:
          {{- $selector | nindent 10 }}
    {{- end }}
  securityContext:
    {{- toYaml .Values.podSecurityContext | nindent 4 }}
  initContainers:
    - name: prepare
      image: {{ include "ottla.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command:
        {{- include "ottla.script" (list . "prepare.mjs") | nindent 8 }}
      env:
        - name: NODE_NUMBER
          valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
        - name: CONTROLLERS
          value: {{ .Values.controllers | quote }}
        - name: OFFLINE_PODS
          valueFrom: { configMapKeyRef: { name: {{ include "ottla.fullname" . }}-offline, key: pods, optional: true } }
        - name: SHARED_SETTINGS
          value: {{ include "ottla.settings" . | include "ottla.literal" }}
        - name: SETTINGS
          value: /mnt/shared/config/server.properties
        {{- if .Values.security.enabled }}
        - name: ADMIN_SECRET
          value: /var/run/ottla/admin
        - name: CA_FILE
          value: /var/run/ottla/tls/ca.crt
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
        {{- toYaml .Values.securityContext | nindent 8 }}
      # Offline commands run in this container. Its resources do not add to the node's.
      resources:
        {{- toYaml .Values.resources | nindent 8 }}
      volumeMounts:
        - { name: data, mountPath: /var/lib/kafka/data }
        - { name: tmp, mountPath: /tmp }
        - { name: shared, mountPath: /mnt/shared/config }
        {{- if .Values.security.enabled }}
        - { name: admin, mountPath: /var/run/ottla/admin, readOnly: true }
        {{- end }}
        {{- if eq .Values.rack.source "node" }}
        - { name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
        {{- end }}
    {{- with .Values.extraInitContainers }}
    {{- toYaml . | nindent 4 }}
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
      {{- with (.Values.tieredStorage).credentialsSecret }}
      envFrom: [{ secretRef: { name: {{ quote . }} } }]
      {{- end }}
      env:
        - name: POD_NAME
          valueFrom: { fieldRef: { fieldPath: metadata.name } }
        - name: KAFKA_NODE_ID
          valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
        - name: CLUSTER_ID
          valueFrom: { configMapKeyRef: { name: {{ include "ottla.clusterConfigMap" . }}, key: clusterId } }
        {{- include "ottla.nodeEnv" . | nindent 8 }}
        {{- if eq .Values.rack.source "pod" }}
        - name: KAFKA_BROKER_RACK
          valueFrom: { fieldRef: { fieldPath: "metadata.labels['{{ .Values.rack.label }}']" } }
        {{- end }}
        # For the command line in the pod: kubectl exec ... -- ottla cluster status
        # Without a quorum, no pod is ready and the service leads nowhere, so the pod's own address follows.
        - name: KAFKA_BOOTSTRAP
          value: {{ include "ottla.bootstrap" . }},{{ include "ottla.ownHost" . }}:{{ include "ottla.bootstrap" . | splitList ":" | last }}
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
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- $http := "{ path: %s, port: http }" }}
      startupProbe:
        httpGet: {{ printf $http "/livez" }}
        {{- toYaml .Values.probes.startup | nindent 8 }}
      livenessProbe:
        httpGet: {{ printf $http "/livez" }}
        {{- toYaml .Values.probes.liveness | nindent 8 }}
      readinessProbe:
        httpGet: {{ printf $http "/readyz" }}
        {{- toYaml .Values.probes.readiness | nindent 8 }}
      lifecycle:
        preStop:
          exec:
            command:
              {{- include "ottla.script" (list . "before-stop.mjs") | nindent 14 }}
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
        {{- toYaml .Values.resources | nindent 8 }}
      securityContext:
        {{- toYaml .Values.securityContext | nindent 8 }}
      volumeMounts:
        - { name: data, mountPath: /var/lib/kafka/data }
        - { name: shared, mountPath: /mnt/shared/config, readOnly: true }
        - { name: tmp, mountPath: /tmp }
        {{- if .Values.security.enabled }}
        # Whole folders: Kubernetes does not update a file that is mounted with subPath.
        - { name: tls, mountPath: /var/run/ottla/tls, readOnly: true }
        - { name: admin, mountPath: /var/run/ottla/admin, readOnly: true }
        {{- end }}
        {{- if (.Values.tieredStorage).existingClaim }}
        - { name: tiered-storage, mountPath: /var/lib/ottla-remote }
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- with .Values.extraContainers }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  volumes:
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
    {{- with (.Values.tieredStorage).existingClaim }}
    - name: tiered-storage
      persistentVolumeClaim: { claimName: {{ quote . }} }
    {{- end }}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end -}}
