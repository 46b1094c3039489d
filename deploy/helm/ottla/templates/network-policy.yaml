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
        - { port: kafka }
        - { port: http }
        {{- if (.Values.schemaRegistry).enabled }}
        - { port: schemas }
        {{- end }}
        {{- if .Values.external.enabled }}
        - { port: external }
        {{- end }}
        {{- range $extra := untilStep 1 (int (include "ottla.brokersMax" $)) 1 }}
        - { port: kafka-{{ $extra }} }
        - { port: http-{{ $extra }} }
        {{- if $.Values.external.enabled }}
        - { port: external-{{ $extra }} }
        {{- end }}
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
