{{- /* After `helm upgrade --reuse-values` from an older chart, only the values that the user has set exist. */}}
{{- if (.Values.connect).enabled }}
{{- $connect := include "ottla.connect" . | fromJson }}
{{- $selector := include "ottla.connectSelector" . }}
{{- $login := include "ottla.login" (list . "connect") | fromJson }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $connect.name }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: connect
spec:
  replicas: {{ dig "replicas" 2 $connect }}
  # A worker stops only once its replacement is ready, so a bad setting stops none.
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "ottla.labels" . | nindent 8 }}
        app.kubernetes.io/component: connect
        {{- with $connect.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        kubectl.kubernetes.io/default-container: connect
        {{- if .Values.metrics.annotations }}
        prometheus.io/scrape: "true"
        prometheus.io/port: "8083"
        prometheus.io/path: /metrics
        prometheus.io/scheme: {{ $connect.scheme }}
        {{- end }}
        {{- with $connect.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "ottla.clientPod" . | nindent 6 }}
      {{- with $connect.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      terminationGracePeriodSeconds: {{ .Values.shutdown.graceSeconds }}
      {{- with $connect.extraInitContainers }}
      initContainers:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: connect
          image: {{ default (include "ottla.image" .) $connect.image | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command:
            - sh
            - -ec
            - |
              {{- if $connect.tokenSecret }}
              (umask 077; printf 'admin=%s\n' "$OTTLA_HTTP_TOKEN" >/tmp/rest-tokens)
              {{- end }}
              {{- if $connect.tlsSecret }}
              host=`echo "$POD_IP" | tr .: --`.{{ .Release.Namespace }}.pod.{{ .Values.clusterDomain }}
              {{- else }}
              case $POD_IP in *:*) host="[$POD_IP]" ;; *) host=$POD_IP ;; esac
              {{- end }}
              exec ottla connect run --set "rest.advertised.host.name=$host" "$@"
            - worker
          args:
            {{- $defaults := dict "group.id" "connect" }}
            {{- /* During an install, the broker's default would be the number of brokers that have started so far. */}}
            {{- range list "config" "offset" "status" }}
            {{- $_ := set $defaults (print . ".storage.replication.factor") (min 3 $.Values.replicas) }}
            {{- end }}
            {{- range $name, $value := merge (default dict $connect.config) (include "ottla.workerSettings" . | fromYaml) $defaults }}
            - {{ printf "--set=%s=%s" $name (include "ottla.settingText" $value) | include "ottla.literal" }}
            {{- end }}
          env:
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - { name: KAFKA_BOOTSTRAP, value: {{ include "ottla.bootstrap" . | quote }} }
            {{- if include "ottla.logsIn" . }}
            - { name: OTTLA_TLS_CA, value: /var/run/ottla/tls/ca.crt }
            - { name: OTTLA_USER, value: {{ $login.user | include "ottla.literal" }} }
            - { name: OTTLA_PASSWORD_FILE, value: /var/run/ottla/login/password }
            {{- end }}
            {{- with $connect.tokenSecret }}
            - name: OTTLA_HTTP_TOKEN
              valueFrom: { secretKeyRef: { name: {{ quote . }}, key: token } }
            {{- end }}
            {{- if $connect.tlsSecret }}
            # For the command line in the pod: kubectl exec ... -- ottla connect status
            - { name: OTTLA_CONNECT_URL, value: {{ quote $connect.url }} }
            - { name: OTTLA_HTTP_CA, value: /var/run/ottla/rest/ca.crt }
            {{- end }}
            {{- with $connect.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: connect, containerPort: 8083 }
          startupProbe:
            httpGet: { path: /health, port: connect }
            {{- toYaml .Values.probes.startup | nindent 12 }}
          livenessProbe:
            httpGet: { path: /health, port: connect }
            {{- toYaml .Values.probes.liveness | nindent 12 }}
          readinessProbe:
            httpGet: { path: /health, port: connect }
            {{- toYaml .Values.probes.readiness | nindent 12 }}
          resources:
            {{- toYaml (default dict $connect.resources) | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            {{- if .Values.security.enabled }}
            - { name: tls, mountPath: /var/run/ottla/tls, readOnly: true }
            - { name: login, mountPath: /var/run/ottla/login, readOnly: true }
            {{- end }}
            {{- if $connect.tlsSecret }}
            - { name: rest, mountPath: /var/run/ottla/rest, readOnly: true }
            {{- end }}
            {{- with $connect.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with $connect.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        {{- if .Values.security.enabled }}
        # One key of each secret: with the nodes' private key, a connector could join the cluster.
        {{- $secret := "{ secretName: %q, defaultMode: 288, items: [{ key: %s, path: %[2]s }] }" }}
        - name: tls
          secret: {{ printf $secret (include "ottla.tlsSecret" .) "ca.crt" }}
        {{- include "ottla.loginVolume" $login | nindent 8 }}
        {{- end }}
        {{- with $connect.tlsSecret }}
        - name: rest
          secret: { secretName: {{ quote . }}, defaultMode: 288 }
        {{- end }}
        {{- with $connect.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $connect.name }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: connect
spec:
  type: ClusterIP
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - { name: connect, port: 8083, targetPort: connect }
{{- end }}
