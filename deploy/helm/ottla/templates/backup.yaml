{{- /* `helm upgrade --reuse-values` from an older chart has only the backup values that the user has set. */}}
{{- if (.Values.backup).enabled }}
{{- $backup := .Values.backup }}
{{- $prune := default dict $backup.prune }}
{{- $name := printf "%s-backup" (include "ottla.fullname" .) }}
{{- $login := include "ottla.login" (list . "backup") | fromJson }}
{{- if $backup.restoring }}
{{- $login = dict "user" "admin" "secret" (include "ottla.adminSecret" .) "key" "password" }}
{{- end }}
{{- if eq (empty $backup.url) (empty $backup.existingClaim) }}
{{- fail "set either backup.url to s3://BUCKET/PREFIX, or backup.existingClaim to a volume claim" }}
{{- end }}
{{- if and $prune.schedule (not (and $backup.url $backup.keep)) }}
{{- fail "backup.prune.schedule needs backup.url and backup.keep; set both" }}
{{- end }}
{{- if and (or $prune.credentialsSecret $prune.serviceAccountName) (not $prune.schedule) }}
{{- fail "backup.prune has credentials, but no schedule; set backup.prune.schedule" }}
{{- end }}
{{- if ne (empty $backup.user) (empty $backup.passwordSecret) }}
{{- fail "backup.user and backup.passwordSecret belong together; set both" }}
{{- end }}
{{- if and $backup.user (not .Values.security.enabled) }}
{{- fail "backup.user is set, but security.enabled is false; set it to true" }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: backup
spec:
  replicas: 1
  # A backup has one writer at a time.
  strategy: { type: Recreate }
  selector:
    matchLabels:
      {{- include "ottla.backupSelector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "ottla.labels" . | nindent 8 }}
        app.kubernetes.io/component: backup
      {{- if .Values.metrics.annotations }}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
        prometheus.io/path: /metrics
      {{- end }}
    spec:
      {{- include "ottla.clientPod" . | nindent 6 }}
      {{- with $backup.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      containers:
        # It has no probes: it retries failures itself, and its metrics report them.
        - name: backup
          image: {{ include "ottla.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          {{- if $backup.restoring }}
          command: [sh, -c, "trap 'exit 0' TERM; sleep infinity & wait"]
          {{- else }}
          args:
            - backup
            - run
            - {{ default "/backup" $backup.url | include "ottla.literal" }}
            - --every={{ default "5m" $backup.every }}
            {{- if and $backup.keep (not $prune.schedule) }}
            - --keep={{ $backup.keep }}
            {{- end }}
            - --metrics=:8080
            {{- range $backup.extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- end }}
          {{- with $backup.credentialsSecret }}
          envFrom: [{ secretRef: { name: {{ quote . }} } }]
          {{- end }}
          env:
            - { name: KAFKA_BOOTSTRAP, value: {{ include "ottla.bootstrap" . | quote }} }
            {{- if include "ottla.logsIn" . }}
            - { name: OTTLA_TLS_CA, value: /var/run/ottla/tls/ca.crt }
            - { name: OTTLA_USER, value: {{ $login.user | include "ottla.literal" }} }
            - { name: OTTLA_PASSWORD_FILE, value: /var/run/ottla/login/password }
            {{- end }}
            {{- with $backup.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: metrics, containerPort: 8080 }
          resources:
            {{- toYaml (default dict $backup.resources) | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            {{- if $backup.existingClaim }}
            - { name: backup, mountPath: /backup }
            {{- end }}
            {{- if .Values.security.enabled }}
            - { name: tls, mountPath: /var/run/ottla/tls, readOnly: true }
            - { name: login, mountPath: /var/run/ottla/login, readOnly: true }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        {{- with $backup.existingClaim }}
        - name: backup
          persistentVolumeClaim: { claimName: {{ quote . }} }
        {{- end }}
        {{- if .Values.security.enabled }}
        - name: tls
          secret: { secretName: {{ include "ottla.tlsSecret" . | quote }}, defaultMode: 288, items: [{ key: ca.crt, path: ca.crt }] }
        {{- include "ottla.loginVolume" $login | nindent 8 }}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: backup
spec:
  clusterIP: None
  selector:
    {{- include "ottla.backupSelector" . | nindent 4 }}
  ports:
    - { name: metrics, port: 8080, targetPort: metrics }
{{- if $prune.schedule }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "ottla.fullname" . }}-prune
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: prune
spec:
  schedule: {{ quote $prune.schedule }}
  # Pruning could delete the checkpoint that is being restored.
  suspend: {{ not (empty $backup.restoring) }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          labels:
            {{- include "ottla.labels" . | nindent 12 }}
            app.kubernetes.io/component: prune
        spec:
          restartPolicy: Never
          {{- include "ottla.clientPod" . | nindent 10 }}
          {{- with $prune.serviceAccountName }}
          serviceAccountName: {{ quote . }}
          {{- end }}
          containers:
            - name: prune
              image: {{ include "ottla.image" . }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              args: [backup, prune, {{ include "ottla.literal" $backup.url }}, "--keep={{ $backup.keep }}", --execute]
              {{- with $prune.credentialsSecret }}
              envFrom: [{ secretRef: { name: {{ quote . }} } }]
              {{- end }}
              resources:
                {{- toYaml (default dict $backup.resources) | nindent 16 }}
              securityContext:
                {{- toYaml .Values.securityContext | nindent 16 }}
              volumeMounts:
                - { name: tmp, mountPath: /tmp }
          volumes:
            - { name: tmp, emptyDir: {} }
{{- end }}
{{- end }}
