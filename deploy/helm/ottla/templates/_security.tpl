{{- define "ottla.tlsSecret" -}}
{{- default (printf "%s-tls" (include "ottla.fullname" .)) .Values.security.tlsSecret -}}
{{- end -}}

{{- define "ottla.adminSecret" -}}
{{- default (printf "%s-admin" (include "ottla.fullname" .)) .Values.security.adminSecret -}}
{{- end -}}

{{/* The name of the listener for clients inside Kubernetes. */}}
{{- define "ottla.insideListener" -}}
{{- ternary "INSIDE" "PLAINTEXT" .Values.security.enabled -}}
{{- end -}}

{{- define "ottla.protocols" -}}
{{- $clients := ternary "SASL_SSL" "PLAINTEXT" .Values.security.enabled -}}
{{ include "ottla.insideListener" . }}:{{ $clients }},CONTROLLER:{{ ternary "SSL" "PLAINTEXT" .Values.security.enabled }}
{{- if .Values.external.enabled }},EXTERNAL:{{ $clients }}{{ end -}}
{{- end -}}

{{/* Security settings that `config` may override. */}}
{{- define "ottla.securityDefaults" -}}
sasl.enabled.mechanisms: SCRAM-SHA-512,SCRAM-SHA-256,PLAIN
super.users: User:admin
{{- end -}}

{{/* Security settings that the chart's volumes, hook and service monitor depend on. */}}
{{- define "ottla.securitySettings" -}}
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
ottla.bootstrap.user: admin
ottla.bootstrap.password.file: /var/run/ottla/admin/password
ssl.keystore.type: PEM
ssl.keystore.location: /var/run/ottla/tls/tls.crt
ottla.ssl.key.location: /var/run/ottla/tls/tls.key
ssl.truststore.type: PEM
ssl.truststore.location: /var/run/ottla/tls/ca.crt
ottla.http.tls: "true"
ottla.http.token.file: /mnt/shared/config/http-tokens
{{- end -}}

{{- define "ottla.securityChecks" -}}
{{- $security := .Values.security -}}
{{- $name := include "ottla.fullname" . -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- if $running -}}
{{- $was := dig "metadata" "annotations" "ottla/security" "false" $running -}}
{{- if and (ne $was (toString $security.enabled)) (gt (int $running.spec.replicas) 0) -}}
{{- fail (printf "security.enabled is %t, but the running nodes have %s, so a rolling update would stall: stop them first with `kubectl -n %s scale statefulset/%s --replicas=0`, or keep security.enabled=%s" $security.enabled $was .Release.Namespace $name $was) -}}
{{- end -}}
{{- end -}}
{{- if $security.enabled -}}
{{- range $setting := keys (include "ottla.securitySettings" . | fromYaml) | sortAlpha -}}
{{- if hasKey $.Values.config $setting -}}
{{- fail (printf "config: %s is set by the chart when security.enabled is true; remove it from config" $setting) -}}
{{- end -}}
{{- end -}}
{{- if and .Values.external.enabled (not .Values.external.hosts) -}}
{{- fail "external.hosts is empty, but with security.enabled the certificate must name the hosts that brokers advertise; list them" -}}
{{- end -}}
{{- else if or $security.issuerRef $security.tlsSecret $security.adminSecret -}}
{{- fail "security names an issuer or a secret, but security.enabled is false, so nothing would be protected; set it to true" -}}
{{- end -}}
{{- end -}}
