{{- $cluster := printf "%s/%s" .Release.Namespace (include "ottla.fullname" .) }}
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
      relabelings:
        - { action: replace, targetLabel: ottla_cluster, replacement: {{ quote $cluster }} }
        - { action: replace, targetLabel: ottla_role, replacement: {{ if $extra }}extra-broker{{ else }}node{{ end }} }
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
{{- if (.Values.connect).enabled }}
{{- $connect := include "ottla.connect" . | fromJson }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $connect.name }}
  labels:
    {{- merge (dict) (default dict .Values.metrics.serviceMonitor.labels) (include "ottla.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "ottla.connectSelector" . | nindent 6 }}
  endpoints:
    - port: connect
      path: /metrics
      interval: {{ .Values.metrics.serviceMonitor.interval }}
      relabelings:
        - { action: replace, targetLabel: ottla_cluster, replacement: {{ quote $cluster }} }
        - { action: replace, targetLabel: ottla_role, replacement: connect }
      {{- with $connect.tlsSecret }}
      scheme: https
      tlsConfig:
        ca:
          secret: { name: {{ quote . }}, key: ca.crt }
        serverName: {{ $connect.host }}
      {{- end }}
      {{- with $connect.tokenSecret }}
      authorization:
        credentials: { name: {{ quote . }}, key: token }
      {{- end }}
{{- end }}
{{- if (.Values.backup).enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "ottla.fullname" . }}-backup
  labels:
    {{- merge (dict) (default dict .Values.metrics.serviceMonitor.labels) (include "ottla.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "ottla.backupSelector" . | nindent 6 }}
  endpoints:
    - port: metrics
      path: /metrics
      interval: {{ .Values.metrics.serviceMonitor.interval }}
      relabelings:
        - { action: replace, targetLabel: ottla_cluster, replacement: {{ quote $cluster }} }
        - { action: replace, targetLabel: ottla_role, replacement: backup }
{{- end }}
{{- end }}
{{- /* After `helm upgrade --reuse-values` from an older chart, any of the following values may be missing. */}}
{{- if (.Values.metrics.rules).enabled }}
{{- $values := .Values.metrics.rules }}
{{- if not .Values.metrics.serviceMonitor.enabled }}
{{- fail "metrics.rules.enabled needs metrics.serviceMonitor.enabled, which adds the labels that the alerts select" }}
{{- end }}
{{- $group := first (.Files.Get "files/alerts.yaml" | fromYaml).groups }}
{{- $disabled := default list $values.disabled }}
{{- $rules := list }}
{{- range $rule := $group.rules }}
{{- /* The chart knows whether there should be a backup, so it also alerts on a pod that has never started. */}}
{{- if and (eq $rule.alert "OttlaBackupDown") ($.Values.backup).enabled }}
{{- $_ := set $rule "expr" (print $rule.expr "\n" `or max by (ottla_cluster) (absent(up{ottla_cluster!="", ottla_role="backup"}))`) }}
{{- else if eq $rule.alert "OttlaBackupDown" }}
{{- $disabled = append $disabled $rule.alert }}
{{- end }}
{{- $_ := set $rule "expr" (replace `ottla_cluster!=""` (printf "ottla_cluster=%q" $cluster) $rule.expr) }}
{{- /* The operator's Alertmanager routes by namespace, which aggregations drop. */}}
{{- $_ = set $rule.labels "namespace" $.Release.Namespace }}
{{- with $values.docsUrl }}
{{- $_ = set $rule.annotations "runbook_url" (print (trimSuffix "/" .) (regexFind "/operate/.*" $rule.annotations.runbook_url)) }}
{{- end }}
{{- if not (has $rule.alert $disabled) }}{{ $rules = append $rules $rule }}{{ end }}
{{- $disabled = without $disabled $rule.alert }}
{{- end }}
{{- with $disabled }}
{{- fail (printf "metrics.rules.disabled: there is no alert named %s; docs/operate/alerts.md lists them" (join ", " .)) }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "ottla.fullname" . }}
  labels:
    {{- merge (dict) (default dict $values.labels) (include "ottla.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  groups:
    {{- set $group "rules" $rules | list | toYaml | nindent 4 }}
{{- end }}
{{- if (.Values.metrics.dashboard).enabled }}
{{- $values := .Values.metrics.dashboard }}
{{- /* Two releases must not give one Grafana the same file name, uid or title. */}}
{{- $uid := printf "ottla-%s" (sha256sum $cluster | trunc 12) }}
{{- $dashboard := merge (dict "uid" $uid "title" (print "Ottla " $cluster)) (.Files.Get "files/dashboard.json" | fromJson) }}
{{- range $dashboard.templating.list }}
{{- if eq .name "cluster" }}{{ $_ := set . "current" (dict "text" $cluster "value" $cluster) }}{{ end }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ottla.fullname" . }}-dashboard
  labels:
    {{- merge (dict) (default dict $values.labels) (dict "grafana_dashboard" "1") (include "ottla.labels" . | fromYaml) | toYaml | nindent 4 }}
  {{- with $values.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  {{ $uid }}.json: {{ toJson $dashboard | quote }}
{{- end }}
