{{- $listeners := include "ottla.clientListeners" . | fromJsonArray -}}
# DNS names for the nodes. They must resolve before any node is ready, because readiness requires a quorum.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ottla.headless" . }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "ottla.selector" . | nindent 4 }}
  ports:
    {{- range $listeners }}
    - { name: {{ .insidePort }}, port: {{ add $.Values.ports.kafka .offset }}, targetPort: {{ .insidePort }} }
    {{- end }}
    - { name: peer, port: {{ .Values.ports.peer }}, targetPort: peer }
    - { name: http, port: {{ .Values.ports.http }}, targetPort: http }
    {{- range $extra := untilStep 1 (int (include "ottla.brokersMax" $)) 1 }}
    - { name: http-{{ $extra }}, port: {{ add $.Values.ports.http (mul 10 $extra) }}, targetPort: http-{{ $extra }} }
    {{- end }}
---
# The bootstrap address for clients inside Kubernetes: any ready node.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ottla.fullname" . }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: bootstrap
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "ottla.selector" . | nindent 4 }}
  ports:
    {{- range $listeners }}
    - { name: {{ .insidePort }}, port: {{ add $.Values.ports.kafka .offset }}, targetPort: {{ .insidePort }} }
    {{- end }}
    {{- if (.Values.schemaRegistry).enabled }}
    - { name: schemas, port: {{ .Values.schemaRegistry.port }}, targetPort: schemas }
    {{- end }}
{{- if .Values.external.enabled }}
{{- $external := .Values.external }}
{{- range $node := until (int .Values.replicas) }}
---
# External clients reach node {{ $node }}, and only that node, through this service.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ottla.fullname" $ }}-external-{{ $node }}
  labels:
    {{- include "ottla.labels" $ | nindent 4 }}
    app.kubernetes.io/component: external
  {{- $annotations := dict }}
  {{- if lt $node (len $external.annotationsOf) }}{{ $annotations = deepCopy (index $external.annotationsOf $node) }}{{ end }}
  {{- with merge $annotations $external.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $external.type }}
  # Route only to the machine that runs the broker, without forwarding through others.
  externalTrafficPolicy: {{ if and (eq $external.type "NodePort") (eq (len $external.hosts) 1) }}Cluster{{ else }}Local{{ end }}
  {{- if and (eq $external.type "LoadBalancer") $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml $external.loadBalancerSourceRanges | nindent 4 }}
  {{- end }}
  # Keep the address while the broker starts, so that clients can simply retry.
  publishNotReadyAddresses: true
  selector:
    {{- include "ottla.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ include "ottla.fullname" $ }}-{{ $node }}
  ports:
    {{- range $listener := $listeners }}
    {{- range $extra := until (int (include "ottla.brokersMax" $)) }}
    {{- $added := add $listener.offset (mul 10 $extra) }}
    - name: {{ $listener.externalPort }}{{ if $extra }}-{{ $extra }}{{ end }}
      targetPort: {{ $listener.externalPort }}{{ if $extra }}-{{ $extra }}{{ end }}
      {{- if eq $external.type "NodePort" }}
      port: {{ add $.Values.ports.external $added }}
      nodePort: {{ add (int $external.firstNodePort) $node $added }}
      {{- else }}
      port: {{ add $external.port $added }}
      {{- end }}
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}
