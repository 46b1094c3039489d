{{/* Checks that the schema cannot express: values that conflict with each other or with the installed cluster. */}}
{{- define "ottla.checks" -}}
{{- $fixed := include "ottla.fixed" . | fromJson -}}
{{- if gt (int .Values.controllers) (int .Values.replicas) -}}
{{- fail (printf "controllers is %d and replicas is %d: controllers must not exceed replicas" (int .Values.controllers) (int .Values.replicas)) -}}
{{- end -}}
{{- if and $fixed.controllers (ne (toString $fixed.controllers) (toString (int .Values.controllers))) -}}
{{- fail (printf "controllers is %d, and this cluster was installed with %s: change the voters of a running cluster with `ottla cluster add-voter` and `remove-voter`, and keep controllers=%s" (int .Values.controllers) $fixed.controllers $fixed.controllers) -}}
{{- end -}}
{{- if and .Values.clusterId $fixed.clusterId (ne $fixed.clusterId .Values.clusterId) -}}
{{- fail (printf "clusterId is %q, but the installed cluster's id is %q: use that id, or leave clusterId empty" .Values.clusterId $fixed.clusterId) -}}
{{- end -}}
{{- $own := list "node.id" "broker.id" "broker.rack" "process.roles" "cluster.id" "controller.quorum.voters" "listeners" "advertised.listeners" "listener.security.protocol.map" "controller.listener.names" "inter.broker.listener.name" "ottla.peer.listener" "ottla.peer.advertised.listener" "ottla.http.listener" "log.dir" "log.dirs" "metadata.log.dir" -}}
{{- range $name := keys .Values.config | sortAlpha -}}
{{- if has $name $own -}}
{{- fail (printf "config: %s is set by the chart for each node; remove it from config" $name) -}}
{{- end -}}
{{- end -}}
{{- if hasKey .Values.config "ottla.brokers.per.node" -}}
{{- fail "config: set brokersPerNode instead of ottla.brokers.per.node, so that the chart opens the ports of all brokers" -}}
{{- end -}}
{{- $tiered := default dict .Values.tieredStorage -}}
{{- if and $tiered.url $tiered.existingClaim -}}
{{- fail "set either tieredStorage.url or tieredStorage.existingClaim, not both" -}}
{{- end -}}
{{- if and $tiered.credentialsSecret (not $tiered.url) -}}
{{- fail "tieredStorage.credentialsSecret needs tieredStorage.url; set that to s3://BUCKET/PREFIX" -}}
{{- end -}}
{{- if and (or $tiered.url $tiered.existingClaim) (hasKey .Values.config "ottla.remote.url") -}}
{{- fail "config: ottla.remote.url is set by tieredStorage; remove it from config" -}}
{{- end -}}
{{- $brokers := int (include "ottla.brokersMax" .) -}}
{{- $offset := ternary (int .Values.security.portOffset) 0 .Values.security.enabled -}}
{{- if .Values.external.enabled -}}
{{- $hosts := len .Values.external.hosts -}}
{{- $isNodePort := eq .Values.external.type "NodePort" -}}
{{- $enough := or (ge $hosts (int .Values.replicas)) (and $isNodePort (le $hosts 1)) -}}
{{- if not $enough -}}
{{- fail (printf "external.hosts names %d hosts for %d brokers of type %s; list one host per broker%s" $hosts (int .Values.replicas) .Values.external.type (ternary ", or one for all" "" $isNodePort)) -}}
{{- end -}}
{{- if and $isNodePort (gt $brokers 1) (gt (int .Values.replicas) 10) -}}
{{- fail "brokersPerNode: each extra broker adds 10 to its node port, which leaves room for 10 replicas; use external.type LoadBalancer" -}}
{{- end -}}
{{- $last := add (int .Values.external.firstNodePort) (int .Values.replicas) -1 (mul 10 (sub $brokers 1)) -}}
{{- if and $isNodePort $offset (le (add .Values.external.firstNodePort $offset) $last) -}}
{{- fail (printf "security.portOffset is %d, but the open node ports reach up to %d; choose a larger one" $offset $last) -}}
{{- end -}}
{{- $last = add $last $offset -}}
{{- if and $isNodePort (gt $last 32767) -}}
{{- fail (printf "external.firstNodePort is %d: the last of %d brokers would need port %d, but node ports end at 32767" (int .Values.external.firstNodePort) (int .Values.replicas) $last) -}}
{{- end -}}
{{- end -}}
{{- include "ottla.securityChecks" . -}}
{{- include "ottla.connectChecks" . -}}
{{- include "ottla.upgradeChecks" . -}}
{{- $console := default dict .Values.console -}}
{{- if ne (empty $console.user) (empty $console.passwordSecret) -}}
{{- fail "console.user and console.passwordSecret belong together; set both" -}}
{{- end -}}
{{- if and $console.user (not .Values.security.enabled) -}}
{{- fail "console.user is set, but security.enabled is false, so the console would have all rights; set it to true" -}}
{{- end -}}
{{- $ports := list .Values.ports.kafka .Values.ports.peer .Values.ports.http .Values.ports.external -}}
{{- if ne (len (uniq $ports)) 4 -}}
{{- fail "ports: all port numbers must be different" -}}
{{- end -}}
{{- $all := list -}}
{{- range $extra := until $brokers -}}
{{- range $port := $ports -}}{{- $all = append $all (add $port (mul 10 $extra)) -}}{{- end -}}
{{- end -}}
{{- if ne (len (uniq $all)) (len $all) -}}
{{- fail "ports: each extra broker (brokersPerNode) adds 10 to every port, so two would collide; choose ports that end in different digits" -}}
{{- end -}}
{{- range $extra := until (ternary $brokers 0 (gt $offset 0)) -}}
{{- range $port := list $.Values.ports.kafka $.Values.ports.external -}}
{{- $secured := add $port $offset (mul 10 $extra) -}}
{{- if or (has $secured $all) (eq $secured (int64 ($.Values.schemaRegistry).port)) (gt $secured 65535) -}}
{{- fail (printf "security.portOffset is %d, which gives a secured listener the port %d; that is taken or too high, so choose another offset" $offset $secured) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if le (int .Values.shutdown.graceSeconds) (add (int .Values.shutdown.waitSeconds) 20) -}}
{{- fail (printf "shutdown.graceSeconds is %d: it must exceed shutdown.waitSeconds (%d) by more than 20 s, or nodes are killed while they hand over leadership" (int .Values.shutdown.graceSeconds) (int .Values.shutdown.waitSeconds)) -}}
{{- end -}}
{{- end -}}
