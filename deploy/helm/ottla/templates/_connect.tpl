{{/* The values of `connect` as JSON, with the workers' name, hosts and URL, and with the defaults of their secrets. */}}
{{- define "ottla.connect" -}}
{{- $connect := deepCopy .Values.connect -}}
{{- $name := printf "%s-connect" (include "ottla.fullname" .) -}}
{{- $host := printf "%s.%s.svc.%s" $name .Release.Namespace .Values.clusterDomain -}}
{{- $short := printf "%s.%s" $name .Release.Namespace -}}
{{- /* Workers forward requests to each other's pods. */}}
{{- $_ := set $connect "dnsNames" (list $host (print $short ".svc") $short $name (printf "*.%s.pod.%s" .Release.Namespace .Values.clusterDomain)) -}}
{{- if and (not $connect.tlsSecret) (include "ottla.providesLogins" .) }}{{ $_ = set $connect "tlsSecret" (print $name "-tls") }}{{ end -}}
{{- $scheme := ternary "http" "https" (empty $connect.tlsSecret) -}}
{{- $token := default (ternary $name "" .Values.security.enabled) $connect.tokenSecret -}}
{{- merge (dict "name" $name "host" $host "scheme" $scheme "url" (printf "%s://%s:8083" $scheme $host) "tokenSecret" $token) $connect | toJson -}}
{{- end -}}

{{- define "ottla.connectSelector" -}}
app.kubernetes.io/name: {{ include "ottla.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/component: connect
{{- end -}}

{{/* The worker settings that the chart's service and volumes depend on. */}}
{{- define "ottla.workerSettings" -}}
{{- $connect := include "ottla.connect" . | fromJson -}}
listeners: {{ $connect.scheme }}://{{ include "ottla.listenHost" . }}:8083
{{- if $connect.tokenSecret }}
rest.token.file: /tmp/rest-tokens
{{- end }}
{{- if $connect.tlsSecret }}
listeners.https.ssl.certificate.location: /var/run/ottla/rest/tls.crt
listeners.https.ssl.key.location: /var/run/ottla/rest/tls.key
listeners.https.ssl.ca.location: /var/run/ottla/rest/ca.crt
{{- end }}
{{- end -}}

{{- define "ottla.connectChecks" -}}
{{- if (.Values.connect).enabled -}}
{{- $connect := .Values.connect -}}
{{- range concat (include "ottla.workerSettings" . | fromYaml | keys | sortAlpha) (list "bootstrap.servers" "rest.advertised.host.name") -}}
{{- if hasKey (default dict $connect.config) . -}}
{{- fail (printf "connect.config: %s is set by the chart; remove it" .) -}}
{{- end -}}
{{- end -}}
{{- if ne (empty $connect.user) (empty $connect.passwordSecret) -}}
{{- fail "connect.user and connect.passwordSecret belong together; set both" -}}
{{- end -}}
{{- $isNarrowed := ne (toJson (list (dig "reads" (list "*") $connect) (dig "writes" (list "*") $connect))) `[["*"],["*"]]` -}}
{{- if and $isNarrowed (or $connect.user (not (include "ottla.providesLogins" .))) -}}
{{- fail "connect.reads and connect.writes limit only the user that the chart creates; set security.enabled and security.leastPrivilege to true, and leave connect.user empty" -}}
{{- end -}}
{{- if and $connect.user (not .Values.security.enabled) -}}
{{- fail "connect.user is set, but security.enabled is false, so the workers would have all rights; set it to true" -}}
{{- end -}}
{{- end -}}
{{- end -}}
