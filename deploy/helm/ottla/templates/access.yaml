{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "ottla.serviceAccount" . }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
{{- if eq .Values.rack.source "node" }}
{{- $name := printf "%s-%s-read-nodes" .Release.Namespace (include "ottla.fullname" .) }}
---
# The downward API does not expose the labels of a pod's Kubernetes node, so the init container needs permission to get
# nodes. Nodes are not namespaced, which requires a ClusterRole.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "ottla.serviceAccount" . }}
    namespace: {{ .Release.Namespace }}
{{- end }}
