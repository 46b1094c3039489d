{{- if .Values.podDisruptionBudget.enabled }}
# Evict one Ottla node at a time when machines are drained.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "ottla.fullname" . }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
spec:
  maxUnavailable: {{ .Values.podDisruptionBudget.maxUnavailable }}
  selector:
    matchLabels:
      {{- include "ottla.selector" . | nindent 6 }}
  # An unready pod may be evicted only if enough others are ready, because it may hold the last replica of something.
  unhealthyPodEvictionPolicy: IfHealthyBudget
{{- end }}
