{{/* The text of a setting's value. Helm parses integers as floats, which would be printed as 1e+06. */}}
{{- define "ottla.settingText" -}}
{{- if and (kindIs "float64" .) (eq (float64 .) (floor .)) }}{{ printf "%.0f" . }}{{ else }}{{ . }}{{ end -}}
{{- end -}}

{{/* `config`, as lines of a properties file. */}}
{{- define "ottla.configLines" -}}
{{- range $name, $value := .Values.config }}
{{ $name }}={{ include "ottla.settingText" $value | replace "\\" "\\\\" | replace "\n" "\\n" }}
{{- end }}
{{- end -}}

{{/* The properties that all nodes share. */}}
{{- define "ottla.settings" -}}
{{- include "ottla.configLines" . -}}
{{- $tiered := default dict .Values.tieredStorage -}}
{{- if or $tiered.url $tiered.existingClaim }}
ottla.remote.url={{ default "/var/lib/ottla-remote" $tiered.url }}
{{- end -}}
{{- $names := keys .Values.config -}}
{{- range .Values.extraEnv }}{{ $names = append $names .name }}{{ end -}}
{{- if .Values.security.enabled -}}
{{- include "ottla.securityLines" . -}}
{{- else if not (regexMatch "(?i)authorizer.class|security.protocol.map|ottla.http.(tls|allow.anonymous)" (join " " $names)) }}
{{- /* The metrics reveal less than the open Kafka port, unless the user's own settings secure the node. */}}
ottla.http.allow.anonymous=true
{{- end -}}
{{- end -}}

{{/* Quotes text for a container's variable or argument, in which Kubernetes would expand $(NAME) and $$. */}}
{{- define "ottla.literal" -}}
{{- replace "$" "$$" . | quote -}}
{{- end -}}

{{/* The command for a script in files/, given the root context and its name. A script must not contain $( or $$. */}}
{{- define "ottla.script" -}}
- node
- --input-type=module
- --eval
- |
  {{- (first .).Files.Get (print "files/" (last .)) | trim | nindent 2 }}
- {{ last . }}
{{- end -}}

{{/* The addresses and folders of a node. POD_NAME must be defined before them. */}}
{{- define "ottla.nodeEnv" -}}
- name: KAFKA_CONTROLLER_QUORUM_VOTERS
  value: {{ include "ottla.voters" . }}
- name: KAFKA_LISTENERS
  value: {{ include "ottla.listeners" . }}
{{- if not .Values.external.enabled }}
- name: KAFKA_ADVERTISED_LISTENERS
  value: {{ include "ottla.insideAdvertised" . }}
{{- end }}
- name: KAFKA_LISTENER_SECURITY_PROTOCOL_MAP
  value: {{ include "ottla.protocols" . }}
- name: KAFKA_CONTROLLER_LISTENER_NAMES
  value: CONTROLLER
- name: KAFKA_OTTLA_PEER_ADVERTISED_LISTENER
  value: {{ include "ottla.ownHost" . }}:{{ .Values.ports.peer }}
- name: KAFKA_OTTLA_HTTP_LISTENER
  value: {{ printf "%s:%d" (include "ottla.listenHost" .) (int .Values.ports.http) | quote }}
{{- if (.Values.schemaRegistry).enabled }}
- name: KAFKA_OTTLA_SCHEMAS_LISTENER
  value: {{ printf "%s:%d" (include "ottla.listenHost" .) (int .Values.schemaRegistry.port) | quote }}
- name: KAFKA_OTTLA_SCHEMAS_ADVERTISED_LISTENER
  value: {{ include "ottla.ownHost" . }}:{{ .Values.schemaRegistry.port }}
{{- end }}
{{- if ne (include "ottla.brokersMax" .) "1" }}
- name: KAFKA_OTTLA_BROKERS_PER_NODE
  value: {{ .Values.brokersPerNode | quote }}
{{- end }}
# Avoid the volume's root, which may contain folders such as lost+found.
- name: KAFKA_LOG_DIRS
  value: /var/lib/kafka/data/logs
{{- end -}}
