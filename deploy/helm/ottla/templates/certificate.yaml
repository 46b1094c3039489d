{{- if and .Values.security.enabled .Values.security.issuerRef }}
{{- $name := include "ottla.fullname" . }}
{{- $domain := printf "%s.svc.%s" .Release.Namespace .Values.clusterDomain }}
{{- $names := list (printf "*.%s.%s" (include "ottla.headless" .) $domain) (printf "%s.%s" $name $domain) }}
{{- $names = concat $names (list (printf "%s.%s.svc" $name .Release.Namespace) (printf "%s.%s" $name .Release.Namespace) $name) }}
{{- $addresses := list }}
{{- range $host := ternary .Values.external.hosts list .Values.external.enabled | uniq }}
{{- if regexMatch "^[0-9.]+$|:" $host }}{{ $addresses = append $addresses $host }}{{ else }}{{ $names = append $names $host }}{{ end }}
{{- end }}
# One certificate for all nodes. They pick up each renewal without a restart.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
spec:
  secretName: {{ include "ottla.tlsSecret" . }}
  issuerRef:
    {{- toYaml .Values.security.issuerRef | nindent 4 }}
  # Nodes accept peers that have their own subject, so it must be unique to this cluster.
  commonName: {{ $name }}
  subject:
    organizationalUnits: [{{ .Release.Namespace | quote }}]
  # Nodes are also clients of each other.
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Always }
  dnsNames:
    {{- toYaml $names | nindent 4 }}
  {{- with $addresses }}
  ipAddresses:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- if and (.Values.connect).enabled (not .Values.connect.tlsSecret) (include "ottla.providesLogins" .) }}
{{- $connect := include "ottla.connect" . | fromJson }}
---
# For Connect's REST API. With another subject, and only for servers, it cannot be used to join the cluster.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $connect.name }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
spec:
  secretName: {{ $connect.tlsSecret }}
  issuerRef:
    {{- toYaml .Values.security.issuerRef | nindent 4 }}
  commonName: {{ $connect.name }}
  usages: [digital signature, server auth]
  privateKey: { algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Always }
  dnsNames:
    {{- toYaml $connect.dnsNames | nindent 4 }}
{{- end }}
{{- end }}
