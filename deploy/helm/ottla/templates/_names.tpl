{{- define "ottla.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{- define "ottla.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 40 | trimSuffix "-" -}}
{{- else if contains (include "ottla.name" .) .Release.Name -}}
{{- .Release.Name | trunc 40 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name (include "ottla.name" .) | trunc 40 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}

{{- define "ottla.headless" -}}
{{ include "ottla.fullname" . }}-nodes
{{- end -}}

{{- define "ottla.serviceAccount" -}}
{{- if .Values.serviceAccount.create -}}
{{- default (include "ottla.fullname" .) .Values.serviceAccount.name -}}
{{- else -}}
{{- default "default" .Values.serviceAccount.name -}}
{{- end -}}
{{- end -}}

{{- define "ottla.image" -}}
{{ .Values.image.repository }}:{{ default .Chart.AppVersion .Values.image.tag }}
{{- end -}}

{{/* Labels that select exactly this cluster's pods. A StatefulSet's selector is immutable. */}}
{{- define "ottla.selector" -}}
app.kubernetes.io/name: {{ include "ottla.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/component: node
{{- end -}}

{{- define "ottla.consoleSelector" -}}
app.kubernetes.io/name: {{ include "ottla.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/component: console
{{- end -}}

{{- define "ottla.backupSelector" -}}
app.kubernetes.io/name: {{ include "ottla.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/component: backup
{{- end -}}

{{- define "ottla.labels" -}}
app.kubernetes.io/name: {{ include "ottla.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end -}}

{{/* The address of node N for its peers: its name in the headless service, which resolves before it is ready. */}}
{{- define "ottla.hostOf" -}}
{{ include "ottla.fullname" .root }}-{{ .node }}.{{ include "ottla.headless" .root }}.{{ .root.Release.Namespace }}.svc.{{ .root.Values.clusterDomain }}
{{- end -}}

{{- define "ottla.ownHost" -}}
$(POD_NAME).{{ include "ottla.headless" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "ottla.voters" -}}
{{- $voters := list -}}
{{- range $node := until (int .Values.controllers) -}}
{{- $host := include "ottla.hostOf" (dict "root" $ "node" $node) -}}
{{- $voters = append $voters (printf "%d@%s:%d" $node $host (int $.Values.ports.peer)) -}}
{{- end -}}
{{- join "," $voters -}}
{{- end -}}

{{/* An IPv6 address needs brackets before a port. */}}
{{- define "ottla.listenHost" -}}
{{- if contains ":" .Values.listenAddress -}}[{{ .Values.listenAddress }}]{{- else -}}{{ .Values.listenAddress }}{{- end -}}
{{- end -}}

{{- define "ottla.listeners" -}}
{{- $host := include "ottla.listenHost" . -}}
{{- $listeners := include "ottla.clientListeners" . | fromJsonArray -}}
{{- range $listeners }}{{ .inside }}://{{ $host }}:{{ add $.Values.ports.kafka .offset }},{{ end -}}
CONTROLLER://{{ $host }}:{{ .Values.ports.peer }}
{{- if .Values.external.enabled }}{{ range $listeners }},{{ .external }}://{{ $host }}:{{ add $.Values.ports.external .offset }}{{ end }}{{ end -}}
{{- end -}}

{{- define "ottla.clusterConfigMap" -}}
{{ include "ottla.fullname" . }}-cluster
{{- end -}}

{{/* The values stored at the first install. Empty during that install, and when the chart is only rendered. */}}
{{- define "ottla.fixed" -}}
{{- $found := lookup "v1" "ConfigMap" .Release.Namespace (include "ottla.clusterConfigMap" .) -}}
{{- if $found -}}{{ $found.data | toJson }}{{- else -}}{}{{- end -}}
{{- end -}}

{{/* The most brokers that a pod can run. Extra broker N (from 1) adds 10 * N to every port. */}}
{{- define "ottla.brokersMax" -}}
{{- $count := default 1 .Values.brokersPerNode -}}
{{- if eq (toString $count) "auto" -}}16{{- else -}}{{ int $count }}{{- end -}}
{{- end -}}

{{/* What the specs of all pods other than the nodes have in common. */}}
{{- define "ottla.clientPod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- end -}}
