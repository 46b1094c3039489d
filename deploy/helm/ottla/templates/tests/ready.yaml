# `helm test`: checks that every node is registered, unfenced and knows the controller.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "ottla.fullname" . }}-test-ready
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    {{- toYaml .Values.podSecurityContext | nindent 4 }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: ready
      image: {{ include "ottla.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command:
        {{- include "ottla.script" (list . "all-ready.mjs") | nindent 8 }}
      args:
        {{- range $node := until (int .Values.replicas) }}
        - http://{{ include "ottla.hostOf" (dict "root" $ "node" $node) }}:{{ $.Values.ports.http }}/readyz
        {{- end }}
      securityContext:
        {{- toYaml .Values.securityContext | nindent 8 }}
