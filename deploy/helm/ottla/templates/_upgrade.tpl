{{/* Not empty unless the checks are switched off. `--reuse-values` from an older chart lacks the value. */}}
{{- define "ottla.checksUpgrades" -}}
{{- if ne (toString .Values.upgradeChecks) "false" }}yes{{ end -}}
{{- end -}}

{{/* The checks that need only Kubernetes. Those that need Ottla are in upgrade-check.yaml. */}}
{{- define "ottla.upgradeChecks" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "ottla.fullname" .) -}}
{{- include "ottla.volumeCheck" (list $ .) -}}
{{- if and (include "ottla.checksUpgrades" $) (ne (default "" $.Values.updateStrategy.type) "OnDelete") -}}
{{- include "ottla.rolloutCheck" (list $ .) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
A StatefulSet replaces pods from the highest ordinal down, and does not look at the lower ones. So a rollout is harmful
exactly if it replaces a ready pod above one that is down.
*/}}
{{- define "ottla.rolloutCheck" -}}
{{- $running := last . -}}
{{- with $root := first . -}}
{{- $checksum := include "ottla.nodePod" . | sha256sum -}}
{{- $down := "" -}}
{{- range $ordinal := until (int (min .Values.replicas $running.spec.replicas)) -}}
{{- $name := printf "%s-%d" (include "ottla.fullname" $root) $ordinal -}}
{{- $pod := lookup "v1" "Pod" $root.Release.Namespace $name -}}
{{- $isReady := false -}}
{{- range dig "status" "conditions" list $pod -}}
{{- if and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp) }}{{ $isReady = true }}{{ end -}}
{{- end -}}
{{- $isReplaced := and (ge $ordinal (int $root.Values.updateStrategy.partition)) (ne $checksum (dig "metadata" "annotations" "checksum/pod" "" $pod)) -}}
{{- if not $isReady -}}
{{- $down = $name -}}
{{- else if and $down $isReplaced -}}
{{- fail (printf "%s is not ready, and this upgrade would stop %s as well: wait until it is ready. If this upgrade is what repairs it, set updateStrategy.type=OnDelete, delete the pod %[1]s, and switch back to RollingUpdate once it is ready" $down $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The bytes in a quantity. Kubernetes stores 1.5Gi as 1536Mi. */}}
{{- define "ottla.bytes" -}}
{{- $unit := regexFind "[kKMGTPE]i?$" (toString .) -}}
{{- $bytes := trimSuffix $unit (toString .) | float64 -}}
{{- range until (get (dict "K" 1 "M" 2 "G" 3 "T" 4 "P" 5 "E" 6) (upper (trunc 1 $unit)) | int) -}}
{{- $bytes = mulf $bytes (ternary 1024 1000 (hasSuffix "i" $unit)) -}}
{{- end -}}
{{- if hasSuffix "m" (toString .) }}{{ $bytes = divf (trimSuffix "m" .) 1000 }}{{ end -}}
{{- printf "%.0f" $bytes -}}
{{- end -}}

{{/* Kubernetes refuses this too, but without a remedy, and after Helm has changed the other objects. */}}
{{- define "ottla.volumeCheck" -}}
{{- $root := first . -}}
{{- $wanted := $root.Values.persistence.size -}}
{{- range (last .).spec.volumeClaimTemplates -}}
{{- $size := .spec.resources.requests.storage -}}
{{- if ne (include "ottla.bytes" $size) (include "ottla.bytes" $wanted) -}}
{{- fail (printf "persistence.size is %v, but the StatefulSet has %v and cannot change it: keep that, or enlarge the claims, run `kubectl -n %s delete statefulset %s --cascade=orphan`, and upgrade again (docs/operate/helm.md)" $wanted $size $root.Release.Namespace (include "ottla.fullname" $root)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
