{{/*
Not empty if Helm can look at the cluster, which it cannot when it only renders the chart (helm template, Argo CD). A
real list is an object even if it has no items. Helm itself needs the right to list secrets.
*/}}
{{- define "ottla.seesCluster" -}}
{{- if lookup "v1" "Secret" .Release.Namespace "" }}yes{{ end -}}
{{- end -}}

{{/*
Not empty if security.leastPrivilege is on. With `auto`, or after `--reuse-values` from an older chart, a release stays
as it is, and a new one has it on. A secured release that is only rendered looks new every time, so it does not count.
*/}}
{{- define "ottla.leastPrivilege" -}}
{{- $chosen := toString .Values.security.leastPrivilege -}}
{{- $found := lookup "v1" "ConfigMap" .Release.Namespace (include "ottla.clusterConfigMap" .) -}}
{{- if has $chosen (list "true" "false") -}}
{{- if eq $chosen "true" }}yes{{ end -}}
{{- else if $found -}}
{{- if dig "metadata" "annotations" "ottla/least-privilege" "" $found }}yes{{ end -}}
{{- else if .Release.IsInstall -}}
{{- if .Values.security.enabled }}{{ include "ottla.seesCluster" . }}{{ else }}yes{{ end -}}
{{- end -}}
{{- end -}}

{{/* Not empty if the chart provides users, and a certificate for Connect. */}}
{{- define "ottla.providesLogins" -}}
{{- if .Values.security.enabled }}{{ include "ottla.leastPrivilege" . }}{{ end -}}
{{- end -}}

{{/* Given the root context and a component, such as mirror: its user and the secret and key of the password, as JSON. */}}
{{- define "ottla.login" -}}
{{- $root := first . -}}
{{- $values := default dict (get $root.Values (last .)) -}}
{{- $name := include "ottla.fullname" $root -}}
{{- if $values.user -}}
{{- dict "user" $values.user "secret" $values.passwordSecret "key" "password" | toJson -}}
{{- else if include "ottla.providesLogins" $root -}}
{{- dict "user" (printf "%s-%s" $name (last .)) "secret" (printf "%s-users" $name) "key" (last .) | toJson -}}
{{- else -}}
{{- dict "user" "admin" "secret" (include "ottla.adminSecret" $root) "key" "password" | toJson -}}
{{- end -}}
{{- end -}}

{{/* The volume with only the password of a login. */}}
{{- define "ottla.loginVolume" -}}
- name: login
  secret: { secretName: {{ quote .secret }}, defaultMode: 288, items: [{ key: {{ .key }}, path: password }] }
{{- end -}}

{{/* The rights of the chart's users, as rules of an ACL file without the principal. */}}
{{- define "ottla.rights" -}}
{{- $connect := default dict .Values.connect -}}
{{- $config := default dict $connect.config -}}
{{- $role := list (printf "connect-worker:%s" (dig "group.id" "connect" $config | include "ottla.settingText")) -}}
{{- range $option, $setting := dict "configs" "config" "offsets" "offset" "status" "status" -}}
{{- with get $config (print $setting ".storage.topic") }}{{ $role = append $role (print $option "=" .) }}{{ end -}}
{{- end -}}
{{- range dig "reads" (list "*") $connect }}{{ $role = append $role (print "in=" .) }}{{ end -}}
{{- range dig "writes" (list "*") $connect }}{{ $role = append $role (print "out=" .) }}{{ end -}}
connect:
  - {{ join "," $role | quote | print "role " | quote }}
console:
  {{- if (.Values.console).readOnly }}
  - role observer
  - allow read topic:*
  {{- else }}
  # Its pages change users and ACLs, and whoever may do that can get every other right.
  - role admin
  {{- end }}
mirror:
  - allow all topic:*
  - allow read,alter-configs group:*
  - allow describe transactional-id:*
  - allow alter,describe-configs cluster
backup:
  - role backup
{{- end -}}
