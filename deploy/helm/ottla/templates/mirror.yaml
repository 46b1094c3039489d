{{- /* `helm upgrade --reuse-values` from an older chart has no mirror values. */}}
{{- if (.Values.mirror).enabled }}
{{- $mirror := .Values.mirror }}
{{- $login := include "ottla.login" (list . "mirror") | fromJson }}
{{- if ne (empty $mirror.user) (empty $mirror.passwordSecret) }}
{{- fail "mirror.user and mirror.passwordSecret belong together; set both" }}
{{- end }}
{{- if and $mirror.user (not .Values.security.enabled) }}
{{- fail "mirror.user is a user of this cluster, but security.enabled is false; put the source's login into mirror.fromSecret" }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "ottla.fullname" . }}-mirror
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: mirror
spec:
  replicas: 1
  # With this, `helm --wait` does not wait for a mirror that cannot start, as when its source is gone.
  strategy:
    type: RollingUpdate
    rollingUpdate: { maxUnavailable: 1, maxSurge: 0 }
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ include "ottla.name" . }}
      app.kubernetes.io/instance: {{ .Release.Name }}
      app.kubernetes.io/component: mirror
  template:
    metadata:
      labels:
        {{- include "ottla.labels" . | nindent 8 }}
        app.kubernetes.io/component: mirror
    spec:
      {{- include "ottla.clientPod" . | nindent 6 }}
      containers:
        # It has no port to probe. The brokers report its health.
        - name: mirror
          image: {{ include "ottla.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - mirror
            - run
            - {{ required "mirror.from is empty; name brokers of the source as HOST:PORT" $mirror.from | printf "--from=%s" | quote }}
            {{- if $mirror.fromSecret }}
            - --from-config=/var/run/ottla/source/client.properties
            {{- end }}
            - --wait=60
            {{- range $mirror.extraArgs }}
            - {{ quote . }}
            {{- end }}
          # Variables rather than flags, so that `kubectl exec ... -- ottla mirror promote` finds this cluster too.
          env:
            - { name: KAFKA_BOOTSTRAP, value: {{ include "ottla.bootstrap" . | quote }} }
            {{- if include "ottla.logsIn" . }}
            - { name: OTTLA_TLS_CA, value: /var/run/ottla/tls/ca.crt }
            - { name: OTTLA_USER, value: {{ $login.user | include "ottla.literal" }} }
            - { name: OTTLA_PASSWORD_FILE, value: /var/run/ottla/login/password }
            {{- end }}
            {{- with $mirror.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          resources:
            {{- toYaml $mirror.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            {{- if $mirror.fromSecret }}
            - { name: source, mountPath: /var/run/ottla/source, readOnly: true }
            {{- end }}
            {{- if .Values.security.enabled }}
            - { name: tls, mountPath: /var/run/ottla/tls, readOnly: true }
            - { name: login, mountPath: /var/run/ottla/login, readOnly: true }
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: { sizeLimit: 64Mi }
        {{- with $mirror.fromSecret }}
        - name: source
          secret: { secretName: {{ quote . }}, defaultMode: 288 }
        {{- end }}
        {{- if .Values.security.enabled }}
        {{- $secret := "{ secretName: %q, defaultMode: 288, items: [{ key: %s, path: %[2]s }] }" }}
        - name: tls
          secret: {{ printf $secret (include "ottla.tlsSecret" .) "ca.crt" }}
        {{- include "ottla.loginVolume" $login | nindent 8 }}
        {{- end }}
{{- end }}
