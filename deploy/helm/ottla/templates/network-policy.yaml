{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "ottla.fullname" . }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "ottla.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        {{- if (.Values.schemaRegistry).enabled }}
        - { port: schemas }
        {{- end }}
        {{- range $extra := until (int (include "ottla.brokersMax" $)) }}
        {{- $suffix := ternary (printf "-%d" $extra) "" (gt $extra 0) }}
        {{- range include "ottla.clientListeners" $ | fromJsonArray }}
        - { port: {{ .insidePort }}{{ $suffix }} }
        {{- if $.Values.external.enabled }}
        - { port: {{ .externalPort }}{{ $suffix }} }
        {{- end }}
        {{- end }}
        - { port: http{{ $suffix }} }
        {{- end }}
    - from:
        - podSelector:
            matchLabels:
              {{- include "ottla.selector" . | nindent 14 }}
      ports:
        - { port: peer }
        {{- range $extra := untilStep 1 (int (include "ottla.brokersMax" $)) 1 }}
        - { port: peer-{{ $extra }} }
        {{- end }}
{{- end }}
