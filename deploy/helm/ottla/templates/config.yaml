{{- /*
Only pods of chart 0.4 and older mount this ConfigMap. It stays unchanged while one of them may be recreated, and the next
upgrade removes it. Where the cluster cannot be looked up (helm template, Argo CD), it is rendered as those pods expect.
*/}}
{{- $name := printf "%s-config" (include "ottla.fullname" .) }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "ottla.fullname" .) }}
{{- $found := lookup "v1" "ConfigMap" .Release.Namespace $name }}
{{- $isEarlier := not (dig "spec" "template" "metadata" "annotations" "checksum/pod" "" $running) }}
{{- $isRolling := ne (dig "status" "currentRevision" "" $running) (dig "status" "updateRevision" "" $running) }}
{{- if or $isEarlier (and $found $isRolling) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
data:
  {{- if $found }}
  {{- toYaml $found.data | nindent 2 }}
  {{- else }}
  server.properties: |
    # For pods of chart 0.4 and older. Newer ones have their settings in the pod template.
    {{- include "ottla.configLines" . | nindent 4 }}
    {{- if and .Values.security.enabled (not .Values.security.portOffset) }}
    {{- include "ottla.securityLines" . | trim | nindent 4 }}
    {{- end }}
  {{- (.Files.Glob "files/{prepare,before-stop}.mjs").AsConfig | nindent 2 }}
  {{- end }}
{{- end }}
