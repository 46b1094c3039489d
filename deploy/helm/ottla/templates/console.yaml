{{- /* `helm upgrade --reuse-values` from an older chart has no console values. */}}
{{- if (.Values.console).enabled }}
{{- $console := .Values.console }}
{{- $login := include "ottla.login" (list . "console") | fromJson }}
{{- $name := printf "%s-console" (include "ottla.fullname" .) }}
{{- $connect := dict }}
{{- if and (.Values.connect).enabled (not $console.connectUrl) }}{{ $connect = include "ottla.connect" . | fromJson }}{{ end }}
{{- $http := list }}
{{- range $node := until (int .Values.replicas) }}
{{- $http = append $http (printf "%s:%d" (include "ottla.hostOf" (dict "root" $ "node" $node)) (int $.Values.ports.http)) }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: console
spec:
  # It keeps the history of its charts in memory, so a second replica would show different ones.
  replicas: 1
  selector:
    matchLabels:
      {{- include "ottla.consoleSelector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "ottla.labels" . | nindent 8 }}
        app.kubernetes.io/component: console
    spec:
      {{- include "ottla.clientPod" . | nindent 6 }}
      containers:
        - name: console
          image: {{ include "ottla.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - console
            - --listen={{ include "ottla.listenHost" . }}:9095
            - --bootstrap={{ include "ottla.bootstrap" . }}
            - --http={{ join "," $http }}
            - --console-token-file=/var/run/ottla/console/token
            {{- if $console.readOnly }}
            - --read-only
            {{- end }}
            {{- range $console.allowedHosts }}
            - --allow-host={{ . }}
            {{- end }}
            {{- with default $connect.url $console.connectUrl }}
            - {{ printf "--connect=%s" . | quote }}
            {{- end }}
            {{- if $connect.tokenSecret }}
            - --connect-token-file=/var/run/ottla/connect/token
            {{- end }}
            {{- if $connect.tlsSecret }}
            - --connect-ca=/var/run/ottla/connect-tls/ca.crt
            {{- end }}
            {{- if include "ottla.logsIn" . }}
            - --tls-ca=/var/run/ottla/tls/ca.crt
            - {{ printf "--user=%s" $login.user | quote }}
            - --password-file=/var/run/ottla/login/password
            {{- end }}
            {{- if include "ottla.securesHttp" . }}
            - --http-ca=/var/run/ottla/tls/ca.crt
            - --http-token-file=/var/run/ottla/metrics/metrics-token
            {{- end }}
          ports:
            - { name: console, containerPort: 9095 }
          # /healthz does not depend on the brokers: the console is needed most while they are down.
          startupProbe:
            httpGet: { path: /healthz, port: console }
            periodSeconds: 2
            failureThreshold: 60
          readinessProbe:
            httpGet: { path: /healthz, port: console }
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { path: /healthz, port: console }
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            {{- toYaml $console.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - { name: token, mountPath: /var/run/ottla/console, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- if .Values.security.enabled }}
            - { name: tls, mountPath: /var/run/ottla/tls, readOnly: true }
            - { name: login, mountPath: /var/run/ottla/login, readOnly: true }
            - { name: metrics, mountPath: /var/run/ottla/metrics, readOnly: true }
            {{- end }}
            {{- if $connect.tokenSecret }}
            - { name: connect, mountPath: /var/run/ottla/connect, readOnly: true }
            {{- end }}
            {{- if $connect.tlsSecret }}
            - { name: connect-tls, mountPath: /var/run/ottla/connect-tls, readOnly: true }
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: { sizeLimit: 64Mi }
        # One key of each secret: the console never gets the nodes' private key.
        {{- $secret := "{ secretName: %q, defaultMode: 288, items: [{ key: %s, path: %[2]s }] }" }}
        - name: token
          secret: {{ printf $secret (default $name $console.tokenSecret) "token" }}
        {{- if .Values.security.enabled }}
        - name: tls
          secret: {{ printf $secret (include "ottla.tlsSecret" .) "ca.crt" }}
        {{- include "ottla.loginVolume" $login | nindent 8 }}
        - name: metrics
          secret: {{ printf $secret (include "ottla.adminSecret" .) "metrics-token" }}
        {{- end }}
        {{- with $connect.tokenSecret }}
        - name: connect
          secret: {{ printf $secret . "token" }}
        {{- end }}
        {{- with $connect.tlsSecret }}
        - name: connect-tls
          secret: {{ printf $secret . "ca.crt" }}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: console
spec:
  type: ClusterIP
  selector:
    {{- include "ottla.consoleSelector" . | nindent 4 }}
  ports:
    - { name: console, port: 9095, targetPort: console }
{{- end }}
