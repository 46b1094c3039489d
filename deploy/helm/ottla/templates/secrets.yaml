{{- /*
The secrets of security.leastPrivilege. Each is generated once and then kept, and one that somebody else has created is
left alone. Where the chart is only rendered, they would change every time, so the operator creates them.
*/}}
{{- if and (include "ottla.providesLogins" .) (include "ottla.seesCluster" .) }}
{{- $passwords := dict }}
{{- range list "connect" "console" "mirror" "backup" }}{{ $_ := set $passwords . (randAlphaNum 40 | b64enc) }}{{ end }}
{{- $secrets := dict (printf "%s-users" (include "ottla.fullname" .)) $passwords }}
{{- if and (.Values.connect).enabled (not .Values.connect.tlsSecret) (not .Values.security.issuerRef) }}
{{- $connect := include "ottla.connect" . | fromJson }}
{{- /* The CA's key is thrown away, so that nothing else is ever signed with it. localhost is for port-forward. */}}
{{- $ca := genCA (printf "%s CA" $connect.name) 3650 }}
{{- $issued := genSignedCert $connect.name nil (append $connect.dnsNames "localhost") 3650 $ca }}
{{- $_ := set $secrets $connect.tlsSecret (dict "tls.crt" (b64enc $issued.Cert) "tls.key" (b64enc $issued.Key) "ca.crt" (b64enc $ca.Cert)) }}
{{- end }}
{{- range $name, $generated := $secrets }}
{{- $found := lookup "v1" "Secret" $.Release.Namespace $name }}
{{- if or (not $found) (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found) $.Release.Name) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels:
    {{- include "ottla.labels" $ | nindent 4 }}
data:
  {{- merge (default dict $found.data) $generated | toYaml | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
