{{- /*
The job that creates the users. It is no hook, because `helm --wait` would run that only once the pods that need the
users are ready.
*/}}
{{- define "ottla.usersPod" -}}
{{- $users := dict }}
{{- $named := list }}
{{- range $part, $rules := include "ottla.rights" . | fromYaml }}
{{- $values := default dict (get $.Values $part) }}
{{- $isNeeded := and (not (empty $values.enabled)) (empty $values.user) }}
{{- $user := dict "passwordFile" (print "/var/run/ottla/users/" $part) "rules" (ternary $rules nil $isNeeded) }}
{{- $_ := set $users (printf "%s-%s" (include "ottla.fullname" $) $part) $user }}
{{- $named = append $named (default "" $values.user) }}
{{- end }}
{{- /* A user that the values name is the operator's, whatever it is called. */}}
{{- range $named }}{{ if not (dig . "rules" nil $users) }}{{ $_ := unset $users . }}{{ end }}{{ end -}}
metadata:
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: users
spec:
  restartPolicy: OnFailure
  {{- include "ottla.clientPod" . | nindent 2 }}
  containers:
    - name: users
      image: {{ include "ottla.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command:
        {{- include "ottla.script" (list . "create-users.mjs") | nindent 8 }}
      env:
        - { name: USERS, value: {{ toJson $users | include "ottla.literal" }} }
        - { name: KAFKA_BOOTSTRAP, value: {{ include "ottla.bootstrap" . | quote }} }
        - { name: OTTLA_TLS_CA, value: /var/run/ottla/tls/ca.crt }
        - { name: OTTLA_USER, value: admin }
        - { name: OTTLA_PASSWORD_FILE, value: /var/run/ottla/login/password }
      terminationMessagePolicy: FallbackToLogsOnError
      resources:
        requests: { cpu: 50m, memory: 128Mi }
        limits: { memory: 512Mi }
      securityContext:
        {{- toYaml .Values.securityContext | nindent 8 }}
      volumeMounts:
        - { name: tmp, mountPath: /tmp }
        - { name: tls, mountPath: /var/run/ottla/tls, readOnly: true }
        - { name: login, mountPath: /var/run/ottla/login, readOnly: true }
        - { name: users, mountPath: /var/run/ottla/users, readOnly: true }
  volumes:
    - { name: tmp, emptyDir: {} }
    - name: tls
      secret: { secretName: {{ include "ottla.tlsSecret" . | quote }}, defaultMode: 288, items: [{ key: ca.crt, path: ca.crt }] }
    {{- include "ottla.loginVolume" (dict "secret" (include "ottla.adminSecret" .) "key" "password") | nindent 4 }}
    - name: users
      secret: { secretName: {{ include "ottla.fullname" . }}-users, defaultMode: 288, optional: true }
{{- end }}
{{- if and (include "ottla.providesLogins" .) (include "ottla.logsIn" .) }}
{{- $pod := include "ottla.usersPod" . }}
apiVersion: batch/v1
kind: Job
metadata:
  # A job is immutable and runs once, so each revision gets its own.
  name: {{ include "ottla.fullname" . }}-users-{{ print .Release.Revision $pod | sha256sum | trunc 6 }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: users
spec:
  # It must outlast an outage of the cluster. It has no time to live, or Argo CD would recreate it again and again.
  backoffLimit: 1000
  template:
    {{- $pod | nindent 4 }}
{{- end }}
