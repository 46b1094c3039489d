{{- if .Values.metrics.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "ottla.fullname" . }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    {{- with .Values.metrics.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ include "ottla.name" . }}
      app.kubernetes.io/instance: {{ .Release.Name }}
      app.kubernetes.io/component: nodes
  endpoints:
    {{- range $extra := until (int (include "ottla.brokersMax" .)) }}
    - port: http{{ if $extra }}-{{ $extra }}{{ end }}
      path: /metrics
      interval: {{ $.Values.metrics.serviceMonitor.interval }}
      {{- if include "ottla.securesHttp" $ }}
      scheme: https
      tlsConfig:
        ca:
          secret: { name: {{ include "ottla.tlsSecret" $ }}, key: ca.crt }
        # Prometheus connects by address. All nodes have the same certificate.
        serverName: {{ include "ottla.hostOf" (dict "root" $ "node" 0) }}
      authorization:
        credentials: { name: {{ include "ottla.adminSecret" $ }}, key: metrics-token }
      {{- end }}
    {{- end }}
{{- end }}
