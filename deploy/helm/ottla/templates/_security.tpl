{{- define "ottla.tlsSecret" -}}
{{- default (printf "%s-tls" (include "ottla.fullname" .)) .Values.security.tlsSecret -}}
{{- end -}}

{{- define "ottla.adminSecret" -}}
{{- default (printf "%s-admin" (include "ottla.fullname" .)) .Values.security.adminSecret -}}
{{- end -}}

{{/*
How far the cluster is secured: "false", "listener", "peers" or "true". The two in between are the steps for a running
cluster, in which the open listeners stay and the monitoring port is not secured yet.
*/}}
{{- define "ottla.stage" -}}
{{- if .Values.security.enabled }}{{ default "true" .Values.security.step }}{{ else }}false{{ end -}}
{{- end -}}

{{/* Not empty once the monitoring port needs TLS and a token. */}}
{{- define "ottla.securesHttp" -}}
{{- if eq (include "ottla.stage" .) "true" }}yes{{ end -}}
{{- end -}}

{{/* Not empty once all nodes have the secured listeners, so that the chart's own clients can use them. */}}
{{- define "ottla.logsIn" -}}
{{- if has (include "ottla.stage" .) (list "peers" "true") }}yes{{ end -}}
{{- end -}}

{{/* The bootstrap address of the chart's own clients. */}}
{{- define "ottla.bootstrap" -}}
{{- $offset := ternary (int .Values.security.portOffset) 0 (ne "" (include "ottla.logsIn" .)) -}}
{{ include "ottla.fullname" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:{{ add .Values.ports.kafka $offset }}
{{- end -}}

{{/*
The listeners for clients, as a JSON array. Each has a name for clients inside Kubernetes, one for those outside, the
names of their ports, and a number that is added to the ports. While pods are replaced, a name must mean the same on all.
*/}}
{{- define "ottla.clientListeners" -}}
{{- $offset := int .Values.security.portOffset -}}
{{- $open := dict "protocol" "PLAINTEXT" "inside" "PLAINTEXT" "external" "EXTERNAL" "insidePort" "kafka" "externalPort" "external" "offset" 0 -}}
{{- $secured := merge (dict "protocol" "SASL_SSL" "inside" "INSIDE") $open -}}
{{- if $offset -}}
{{- $secured = merge (dict "external" "OUTSIDE" "insidePort" "secured" "externalPort" "secured-ext" "offset" $offset) $secured -}}
{{- end -}}
{{- get (dict "false" (list $open) "true" (list $secured)) (include "ottla.stage" .) | default (list $open $secured) | toJson -}}
{{- end -}}

{{- define "ottla.protocols" -}}
{{- $listeners := include "ottla.clientListeners" . | fromJsonArray -}}
{{- range $listeners }}{{ .inside }}:{{ .protocol }},{{ end -}}
CONTROLLER:{{ ternary "SSL" "PLAINTEXT" .Values.security.enabled }}
{{- if .Values.external.enabled }}{{ range $listeners }},{{ .external }}:{{ .protocol }}{{ end }}{{ end -}}
{{- end -}}

{{- define "ottla.insideAdvertised" -}}
{{- range $index, $listener := include "ottla.clientListeners" . | fromJsonArray -}}
{{ if $index }},{{ end }}{{ .inside }}://{{ include "ottla.ownHost" $ }}:{{ add $.Values.ports.kafka .offset }}
{{- end -}}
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
{{- if .Values.security.step }}
ottla.peer.tls.mode: {{ ternary "accept" "prefer" (eq .Values.security.step "listener") }}
ottla.authorizer.mode: audit
ottla.schemas.allow.plaintext: "true"
ottla.http.allow.anonymous: "true"
{{- else }}
ottla.http.tls: "true"
ottla.http.token.file: /mnt/shared/config/http-tokens
{{- end }}
{{- end -}}

{{/* All security settings that `config` does not override, as lines of a properties file. */}}
{{- define "ottla.securityLines" -}}
{{- range $name, $value := merge (include "ottla.securitySettings" . | fromYaml) (include "ottla.securityDefaults" . | fromYaml) }}
{{- if not (hasKey $.Values.config $name) }}
{{ $name }}={{ $value }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Nodes work together only if they are at most one stage apart, and have their listeners on the same ports. */}}
{{- define "ottla.stageChecks" -}}
{{- $name := include "ottla.fullname" . -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- if gt (int (dig "spec" "replicas" 0 $running)) 0 -}}
{{- $order := dict "false" 0 "listener" 1 "peers" 2 "true" 3 -}}
{{- $texts := list "security.enabled=false" "security.step=listener" "security.step=peers" "security.enabled=true without a step" -}}
{{- $from := get $order (dig "metadata" "annotations" "ottla/security" "false" $running) -}}
{{- $to := get $order (include "ottla.stage" .) -}}
{{- $offset := dig "metadata" "annotations" "ottla/security-port-offset" "0" $running -}}
{{- $stop := printf "stop the nodes first with `kubectl -n %s scale statefulset/%s --replicas=0`" .Release.Namespace $name -}}
{{- if or (gt (sub $to $from) 1) (gt (sub $from $to) 1) -}}
{{- $next := index $texts (ternary (add1 $from) (sub $from 1) (gt $to $from) | int) -}}
{{- fail (printf "the running nodes have %s, so a rolling update to %s would stall: go to %s next (docs/operate/security/enable.md), or %s" (index $texts $from) (index $texts $to) $next $stop) -}}
{{- end -}}
{{- if and $from $to (ne (int $offset) (int .Values.security.portOffset)) -}}
{{- fail (printf "the running nodes have security.portOffset=%s, and their clients use those ports: keep it, or %s" $offset $stop) -}}
{{- end -}}
{{- $isRolling := or (lt (int (dig "status" "updatedReplicas" 0 $running)) (int $running.spec.replicas)) (lt (int (dig "status" "observedGeneration" 0 $running)) (int (dig "metadata" "generation" 0 $running))) -}}
{{- if and (gt $to $from) $from $isRolling -}}
{{- fail (printf "some nodes do not have %s yet: wait for `kubectl -n %s rollout status statefulset/%s`, with updateStrategy.partition=0" (index $texts $from) .Release.Namespace $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "ottla.securityChecks" -}}
{{- $security := .Values.security -}}
{{- include "ottla.stageChecks" . -}}
{{- if and $security.step (not $security.portOffset) -}}
{{- fail "security.step keeps the open ports, so the secured listeners need others; set security.portOffset, for example to 200" -}}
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
{{- else if or $security.issuerRef $security.tlsSecret $security.adminSecret $security.step -}}
{{- fail "security names an issuer, a secret or a step, but security.enabled is false, so nothing would be protected; set it to true" -}}
{{- end -}}
{{- end -}}
