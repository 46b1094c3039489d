{{- $selector := include "ottla.selector" . }}
{{- $pod := include "ottla.nodePod" . }}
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
    {{- if eq (default "" .Values.updateStrategy.type) "OnDelete" }}
    type: OnDelete
    {{- else }}
    # Replace pods from the highest ordinal down, waiting for each to be ready.
    type: RollingUpdate
    rollingUpdate:
      partition: {{ .Values.updateStrategy.partition }}
    {{- end }}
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
    {{- $pod | replace "checksum/pod: pending" (printf "checksum/pod: %q" (sha256sum $pod)) | nindent 4 }}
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
