{{- include "ottla.checks" . -}}
{{- $fixed := include "ottla.fixed" . | fromJson -}}
{{- $made := randBytes 16 | replace "+" "-" | replace "/" "_" | trimSuffix "==" -}}
{{- /* An id that starts with a dash would be mistaken for a command-line option. */}}
{{- if hasPrefix "-" $made }}{{- $made = printf "A%s" (trimPrefix "-" $made) -}}{{- end }}
# Identifies the cluster that the volumes belong to. Like them, it survives an uninstall. It is immutable, because a
# node refuses to start on another cluster's data.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ottla.clusterConfigMap" . }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    {{- if include "ottla.leastPrivilege" . }}
    ottla/least-privilege: "true"
    {{- end }}
immutable: true
data:
  clusterId: {{ default (default $made $fixed.clusterId) .Values.clusterId | quote }}
  controllers: {{ .Values.controllers | quote }}
