apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ottla.fullname" . }}-config
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
data:
  server.properties: |
    # Settings shared by all nodes. Per-node settings come from the environment and the init container.
    {{- $settings := .Values.config }}
    {{- range $name := keys $settings | sortAlpha }}
    {{- $value := index $settings $name }}
    {{- /* Helm parses integers as floats, which would be printed as 1e+06. */}}
    {{- if kindIs "float64" $value }}{{- if eq $value (floor $value) }}{{- $value = printf "%.0f" $value }}{{- end }}{{- end }}
    {{ $name }}={{ $value | toString | replace "\\" "\\\\" | replace "\n" "\\n" }}
    {{- end }}
    {{- if and .Values.security.enabled (not .Values.security.portOffset) }}
    {{- include "ottla.securityLines" . | trim | nindent 4 }}
    {{- end }}
  prepare.mjs: |
    {{- .Files.Get "files/prepare.mjs" | nindent 4 }}
  before-stop.mjs: |
    {{- .Files.Get "files/before-stop.mjs" | nindent 4 }}
  all-ready.mjs: |
    {{- .Files.Get "files/all-ready.mjs" | nindent 4 }}
