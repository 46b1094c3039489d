{{- /* Argo CD also runs this before the first install, so it depends on no other object of the chart. */}}
{{- define "ottla.checkPod" -}}
metadata:
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: check
    # A mesh's sidecar would keep the job from ending.
    sidecar.istio.io/inject: "false"
  annotations:
    linkerd.io/inject: disabled
spec:
  restartPolicy: Never
  {{- include "ottla.clientPod" . | nindent 2 }}
  {{- with .Values.extraInitContainers }}
  initContainers:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: check
      image: {{ include "ottla.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command:
        {{- include "ottla.script" (list . "check-upgrade.mjs") | nindent 8 }}
      env:
        - { name: POD_NAME, value: {{ include "ottla.fullname" . }}-0 }
        - { name: KAFKA_NODE_ID, value: "0" }
        {{- include "ottla.nodeEnv" . | nindent 8 }}
        - name: SHARED_SETTINGS
          value: {{ include "ottla.settings" . | include "ottla.literal" }}
        - { name: REPLICAS, value: {{ .Values.replicas | quote }} }
        - { name: NODE_HOST, value: {{ include "ottla.hostOf" (dict "root" . "node" "#") | quote }} }
        - { name: KAFKA_BOOTSTRAP, value: {{ include "ottla.bootstrap" . | quote }} }
        {{- if include "ottla.logsIn" . }}
        - { name: CA_FILE, value: /var/run/ottla/tls/ca.crt }
        - { name: PASSWORD_FILE, value: /var/run/ottla/admin/password }
        {{- end }}
        {{- with .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      terminationMessagePolicy: FallbackToLogsOnError
      resources:
        requests: { cpu: 50m, memory: 128Mi }
        limits: { memory: 512Mi }
      securityContext:
        {{- toYaml .Values.securityContext | nindent 8 }}
      volumeMounts:
        - { name: tmp, mountPath: /tmp }
        {{- if .Values.security.enabled }}
        - { name: tls, mountPath: /var/run/ottla/tls, readOnly: true }
        - { name: admin, mountPath: /var/run/ottla/admin, readOnly: true }
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    - { name: tmp, emptyDir: {} }
    # For extra init containers that mount them.
    - { name: shared, emptyDir: {} }
    - { name: data, emptyDir: {} }
    {{- if .Values.security.enabled }}
    - name: tls
      secret: { secretName: {{ include "ottla.tlsSecret" . }}, defaultMode: 288, optional: true }
    - name: admin
      secret: { secretName: {{ include "ottla.adminSecret" . }}, defaultMode: 288, optional: true }
    {{- end }}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
{{- if include "ottla.checksUpgrades" . }}
{{- $pod := include "ottla.checkPod" . }}
apiVersion: batch/v1
kind: Job
metadata:
  # A job is immutable, so under a fixed name, `helm template | kubectl apply` would work only once.
  name: {{ include "ottla.fullname" . }}-check-{{ sha256sum $pod | trunc 6 }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: check
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 600
  ttlSecondsAfterFinished: 3600
  template:
    {{- $pod | nindent 4 }}
{{- end }}
