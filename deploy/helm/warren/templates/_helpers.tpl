{{/* The beginning of all names. With the longest suffix, it has to fit into the 52 characters of a CronJob's name. */}}
{{- define "warren.name" -}}
{{- $joined := contains .Chart.Name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) -}}
{{- $name := .Values.fullnameOverride | default (lower $joined | replace "_" "-" | replace "." "-") -}}
{{- if gt (len $name) 45 }}{{ fail (printf "the name %s has more than 45 characters: set fullnameOverride" $name) }}{{ end -}}
{{- $name -}}
{{- end }}

{{/* The label of the nodes' pods. Its value keeps two clusters in one namespace apart. */}}
{{- define "warren.selector" -}}
app.kubernetes.io/name: {{ include "warren.name" . }}
{{- end }}

{{/* The labels of an object. Arguments: the context, and further labels. */}}
{{- define "warren.labels" -}}
{{- $ := first . -}}
{{- $own := dict "app.kubernetes.io/part-of" "warren" "app.kubernetes.io/instance" $.Release.Name "app.kubernetes.io/managed-by" $.Release.Service -}}
{{- range $key, $value := merge (last . | default dict | deepCopy) $own ($.Values.commonLabels | default dict) }}
{{ $key }}: {{ $value | quote }}
{{- end }}
{{- end }}

{{/* The labels of all pods. */}}
{{- define "warren.podLabels" -}}
{{ merge (.Values.podLabels | default dict | deepCopy) (.Values.commonLabels | default dict) | toJson }}
{{- end }}

{{/* The fields of `metadata`. Arguments: the context, the end of the name, and optionally further labels. */}}
{{- define "warren.metadata" -}}
{{- $ := first . -}}
name: {{ include "warren.name" $ }}{{ index . 1 }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- include "warren.labels" (list $ (ternary (last .) dict (eq (len .) 3))) | trim | nindent 2 }}
{{- end }}

{{- define "warren.replicas" -}}
{{ ternary 1 (int .Values.replicas) .Values.standby.enabled }}
{{- end }}

{{- define "warren.secret" -}}
{{ .Values.existingSecret | default (include "warren.name" .) }}
{{- end }}

{{- define "warren.mesh" -}}
{{- if .Values.mesh }}{{ .Values.mesh }}
{{- else if has (get (.Values.podAnnotations | default dict) "linkerd.io/inject") (list "enabled" "ingress") }}linkerd
{{- else if eq (get (include "warren.podLabels" . | fromJson) "istio.io/dataplane-mode") "ambient" }}istio-ambient
{{- end -}}
{{- end }}

{{/* The name of a volume with a token for Vault's agent, unless the values bring one. Vault's injector refuses a pod without a token. */}}
{{- define "warren.vaultToken" -}}
{{- $annotations := .Values.podAnnotations | default dict -}}
{{- $mounts := .Values.extraVolumeMounts | default list -}}
{{- range .Values.extraContainers }}{{ $mounts = concat $mounts (.volumeMounts | default list) }}{{ end -}}
{{- $hasToken := hasKey $annotations "vault.hashicorp.com/agent-service-account-token-volume-name" -}}
{{- range $mounts }}{{ $hasToken = or $hasToken (contains "serviceaccount" .mountPath) }}{{ end -}}
{{- if and (has (get $annotations "vault.hashicorp.com/agent-inject" | lower) (list "true" "t" "1")) (not $hasToken) }}token-for-vault{{ end -}}
{{- end }}

{{/* `podAnnotations`, and what their injectors need on a node. */}}
{{- define "warren.nodeAnnotations" -}}
{{- $annotations := .Values.podAnnotations | default dict | deepCopy -}}
{{- if eq (include "warren.mesh" .) "linkerd" -}}
  {{- /* Otherwise Linkerd detects HTTP/2, and sends the links of all peers over one connection. */ -}}
  {{- $ports := get $annotations "config.linkerd.io/opaque-ports" | nospace | splitList "," -}}
  {{- /* The annotation replaces that of the namespace, so it also lists the ports for clients without HTTP. */ -}}
  {{- range include "warren.clientPorts" . | fromYamlArray -}}
    {{- if has .appProtocol (list "amqp" "tcp" "tls") }}{{ $ports = append $ports (toString .port) }}{{ end -}}
  {{- end -}}
  {{- $_ := set $annotations "config.linkerd.io/opaque-ports" (append $ports "25672" | compact | uniq | join ",") -}}
{{- end -}}
{{- with include "warren.vaultToken" . }}{{ $_ := set $annotations "vault.hashicorp.com/agent-service-account-token-volume-name" . }}{{ end -}}
{{ toJson $annotations }}
{{- end }}

{{/* The `data` of a secret with the definitions. */}}
{{- define "warren.definitionsData" -}}
definitions.json: {{ kindIs "string" . | ternary . (toJson .) | b64enc }}
{{- end }}

{{/*
The ports for clients. A service mesh guesses the protocol from the name unless `appProtocol` is set.
With `http`, Azure's load balancer sends clients only to a port that answers `GET /` with 200.
*/}}
{{- define "warren.clientPorts" -}}
- { name: amqp, setting: amqp, port: 5672, appProtocol: amqp }
- { name: grpc, setting: grpc, port: 7672, appProtocol: kubernetes.io/h2c }
- { name: mqtt, setting: mqtt, port: 1883, appProtocol: tcp }
- { name: mqtt-web, setting: mqttWeb, port: 15675, appProtocol: kubernetes.io/ws }
- { name: stomp, setting: stomp, port: 61613, appProtocol: tcp }
- { name: stomp-web, setting: stompWeb, port: 15674, appProtocol: kubernetes.io/ws }
- { name: management, setting: management, port: 15672, appProtocol: http }
{{- if .Values.tls.enabled }}
- { name: amqps, setting: amqpTls, port: 5671, appProtocol: tls }
- { name: grpc-tls, setting: grpcTls, port: 7671, appProtocol: tls }
- { name: mqtts, setting: mqttTls, port: 8883, appProtocol: tls }
- { name: mqtt-web-tls, setting: mqttWebTls, port: 15676, appProtocol: tls }
- { name: stomp-tls, setting: stompTls, port: 61614, appProtocol: tls }
- { name: stomp-web-tls, setting: stompWebTls, port: 15677, appProtocol: tls }
- { name: management-tls, setting: managementTls, port: 15671, appProtocol: tls }
{{- end }}
{{- if (.Values.stream).enabled }}
- { name: stream, setting: stream, port: 5552, appProtocol: tcp }
{{- if .Values.tls.enabled }}
- { name: stream-tls, setting: streamTls, port: 5551, appProtocol: tls }
{{- end }}
{{- end }}
{{- end }}

{{/* The value of a port in the settings of the nodes, as far as the chart can see it. Arguments: the context, and a name such as `grpcTls`. */}}
{{- define "warren.portSetting" -}}
{{- $ := first . -}}
{{- $setting := printf "%sPort" (last .) -}}
{{- $config := include "warren.config" $ | fromYaml -}}
{{- $port := get $config (printf "listen.%s" $setting) | default (dig "listen" $setting "" $config) -}}
{{- range $.Values.env }}{{ if eq .name (printf "WARREN_LISTEN_%s" (snakecase $setting | upper)) }}{{ $port = .value | default "unknown" }}{{ end }}{{ end -}}
{{- $addresses := get $config "listen.addresses" | default (dig "listen" "addresses" nil $config) -}}
{{- if not (and (kindIs "map" $addresses) (hasKey $addresses (last .))) }}{{ $port }}{{ end -}}
{{- end }}

{{/* The ports for clients that are not off. A service needs at least one port. */}}
{{- define "warren.openPorts" -}}
{{- $all := include "warren.clientPorts" . | fromYamlArray -}}
{{- $open := list -}}
{{- range $all }}{{ if ne (include "warren.portSetting" (list $ .setting)) "off" }}{{ $open = append $open . }}{{ end }}{{ end -}}
{{ $open | default $all | toYaml }}
{{- end }}

{{/* The variable with the password of a user in `passwords`. */}}
{{- define "warren.passwordVariable" -}}
PASSWORD_{{ sha256sum . | trunc 12 | upper }}
{{- end }}

{{/* The milliseconds of a number, or of a time such as 90s or 1m30s. The node refuses other values. */}}
{{- define "warren.milliseconds" -}}
{{- $ms := float64 . -}}
{{- if and (kindIs "string" .) (not $ms) -}}
  {{- range regexFindAll "[0-9.]+ *[a-z]+" (lower .) -1 -}}
    {{- $unit := get (dict "ms" 1 "s" 1000 "m" 60000 "h" 3600000) (regexFind "ms|[a-z]" .) | default 0 -}}
    {{- $ms = addf $ms (mulf (regexFind "[0-9.]+" .) $unit) -}}
  {{- end -}}
{{- end -}}
{{ int64 $ms }}
{{- end }}

{{/* The grace period of a node's pod in seconds. */}}
{{- define "warren.gracePeriod" -}}
{{- $time := (include "warren.config" . | fromYaml).stopTimeoutMs -}}
{{- range .Values.env }}{{ if and (eq .name "WARREN_STOP_TIMEOUT_MS") .value }}{{ $time = .value }}{{ end }}{{ end -}}
{{ .Values.terminationGracePeriodSeconds | default (add 600 3 (div (include "warren.milliseconds" $time) 1000) 19) | int64 }}
{{- end }}

{{/* The configuration file of the nodes. The first three pods form the cluster, and further ones join it. */}}
{{- define "warren.config" -}}
{{- $name := include "warren.name" . -}}
{{- $config := dict "dataDir" "/var/lib/warren/data" "listen" (dict "host" "0.0.0.0") -}}
{{- /* Five nodes that all use up this time restart within Helm's five minutes. */ -}}
{{- $_ := set $config "stopTimeoutMs" 30000 -}}
{{- if (.Values.stream).enabled -}}
  {{- $_ := set $config.listen "streamPort" 5552 -}}
  {{- if .Values.tls.enabled -}}
    {{- $_ := set $config.listen "streamTlsPort" 5551 -}}
    {{- $_ := set $config "streamAdvertisedTlsHost" ((.Values.config).streamAdvertisedHost | default (printf "%s.%s.svc" $name .Release.Namespace)) -}}
  {{- end -}}
{{- end -}}
{{- if .Values.standby.enabled -}}
  {{- $_ := set $config "standby" true -}}
  {{- $_ := set $config "peers" .Values.standby.peers -}}
{{- else if gt (int .Values.replicas) 1 -}}
  {{- $peers := list -}}
  {{- range until 3 -}}
    {{- $peers = append $peers (dict "name" (printf "%s-%d" $name .) "address" (printf "%s-%d.%s-nodes:25672" $name . $name)) -}}
  {{- end -}}
  {{- $_ := set $config "peers" $peers -}}
{{- end -}}
{{- if .Values.definitions }}{{ $_ := set $config "definitionsFile" "/etc/warren-definitions/definitions.json" }}{{ end -}}
{{- if .Values.importChangedDefinitions }}{{ $_ := set $config "importChangedDefinitions" true }}{{ end -}}
{{- with .Values.passwords -}}
  {{- $variables := dict -}}
  {{- range $user, $_ := . }}{{ $_ := set $variables $user (include "warren.passwordVariable" $user) }}{{ end -}}
  {{- $_ := set $config "passwordVariables" $variables -}}
{{- end -}}
{{- /* A section whose lines are all comments is null, and must not replace the chart's own. */ -}}
{{- range $key, $value := .Values.config -}}
  {{- if not (kindIs "invalid" $value) }}{{ $config = mergeOverwrite $config (dict $key $value | deepCopy) }}{{ end -}}
{{- end -}}
{{- /* The node must end within a given grace period, of which the preStop hook's pause takes three seconds. */ -}}
{{- with .Values.terminationGracePeriodSeconds -}}
  {{- $leftMs := mul (sub (int64 .) 5) 1000 -}}
  {{- if gt (include "warren.milliseconds" $config.stopTimeoutMs | int64) $leftMs }}{{ $_ := set $config "stopTimeoutMs" $leftMs }}{{ end -}}
{{- end -}}
{{- /* Helm reads `off` without quotes as false. */ -}}
{{- range $section := list $config $config.listen -}}
  {{- range $key, $value := $section -}}
    {{- if and (hasSuffix "Port" $key) (eq (toJson $value) "false") }}{{ $_ := set $section $key "off" }}{{ end -}}
  {{- end -}}
{{- end -}}
{{ toYaml $config }}
{{- end }}

{{/* The fields that all pods share. They satisfy the Pod Security level "restricted". */}}
{{- define "warren.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- if .Values.fixedUid }}
  runAsUser: 1000
  runAsGroup: 1000
  # New volumes belong to root: the group may write.
  fsGroup: 1000
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- with .Values.scheduling.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.scheduling.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. A tag of digits is a floating-point number if it comes from a file. */}}
{{- define "warren.container" -}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion -}}
image: {{ .Values.image.repository }}:{{ kindIs "string" $tag | ternary $tag (int64 $tag) }}
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/*
Merges variables so that each name occurs once, as server-side apply demands.
Arguments: those of the chart as text, the specification of the installed pod, and the variables that replace those of the chart.
A reference such as $(ZONE) means the last variable of that name before it, so a replaced variable with references stays under another name.
*/}}
{{- define "warren.mergedEnv" -}}
{{- $own := first . | fromYamlArray -}}
{{- $given := last . | default list -}}
{{- $all := concat $own $given | deepCopy -}}
{{- $merged := list -}}
{{- range $i, $variable := $all -}}
  {{- $reference := printf "$(%s)" .name -}}
  {{- $isReplaced := false -}}
  {{- $referring := list -}}
  {{- range slice $all (add1 $i) -}}
    {{- if and (not $isReplaced) (contains $reference (toString .value)) }}{{ $referring = append $referring . }}{{ end -}}
    {{- $isReplaced = or $isReplaced (eq .name $variable.name) -}}
  {{- end -}}
  {{- if $isReplaced -}}
    {{- $_ := set . "name" (printf "REPLACED_%d_%s" $i .name) -}}
    {{- range $referring }}{{ $_ := set . "value" (replace $reference (printf "$(%s)" $variable.name) .value) }}{{ end -}}
  {{- end -}}
  {{- if or $referring (not $isReplaced) }}{{ $merged = append $merged . }}{{ end -}}
{{- end -}}
{{- $installed := list -}}
{{- range dig "containers" (list dict) (index . 1) | first | dig "env" list }}{{ $installed = append $installed .name }}{{ end -}}
{{- if empty $given -}}
{{ first . }}
{{- else if ne (len $installed) (len (uniq $installed)) -}}
{{- /* An installation can list a replaced variable twice. A client-side apply that removes one entry removes both, so they stay. */ -}}
{{ concat $own $given | toYaml }}
{{- else -}}
{{ toYaml $merged }}
{{- end }}
{{- end }}

{{/* YAML reads off without quotes as false. */}}
{{- define "warren.tlsNodes" -}}
{{ eq (toString .Values.tls.nodes) "false" | ternary "off" (.Values.tls.nodes | default "secret") }}
{{- end }}

{{- define "warren.tlsEnv" -}}
- { name: WARREN_TLS_CERTIFICATE_FILE, value: /etc/warren-tls/tls.crt }
- { name: WARREN_TLS_KEY_FILE, value: /etc/warren-tls/tls.key }
- { name: WARREN_TLS_AUTHORITY_FILE, value: /etc/warren-tls/ca.crt }
{{- if and .Values.tls.existingSecret (has (include "warren.tlsNodes" .) (list "off" "secret")) }}
- { name: POD_OPTIONAL_AUTHORITY, value: /etc/warren-tls/ca.crt }
{{- end }}
- { name: WARREN_TLS_NODES, value: {{ include "warren.tlsNodes" . | quote }} }
{{- end }}

{{- define "warren.tlsMount" -}}
{ name: tls, mountPath: /etc/warren-tls, readOnly: true }
{{- end }}

{{- define "warren.tlsVolume" -}}
{ name: tls, secret: { secretName: {{ .Values.tls.existingSecret | default (printf "%s-tls" (include "warren.name" .)) }} } }
{{- end }}

{{/* The variables of a node. */}}
{{- define "warren.nodeEnv" -}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "warren.name" .) | dig "spec" "template" "spec" dict -}}
{{ include "warren.mergedEnv" (list (include "warren.ownNodeEnv" .) $installed .Values.env) }}
{{- end }}

{{- define "warren.ownNodeEnv" -}}
- name: WARREN_NODE_NAME
  valueFrom:
    fieldRef: { fieldPath: metadata.name }
# Where the pod runs. Kubernetes tells the zone from 1.35 on.
- name: ZONE
  valueFrom:
    fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" }
- name: MACHINE
  valueFrom:
    fieldRef: { fieldPath: spec.nodeName }
- { name: WARREN_ZONE, value: $(ZONE)/$(MACHINE) }
{{- if not .Values.scheduling.allowOneMachine }}
- { name: POD_MACHINE, value: $(MACHINE) }
{{- end }}
{{- if .Values.scheduling.readZones }}
- { name: WARREN_ZONE_FILE, value: /zone/zone }
{{- end }}
{{- $hasHost := or ((.Values.config).listen).host (get (.Values.config | default dict) "listen.host") }}
{{- range .Values.env }}{{ $hasHost = or $hasHost (eq .name "WARREN_LISTEN_HOST") }}{{ end }}
{{- if not $hasHost }}
# With the host 0.0.0.0, the node also listens on IPv6 if the pod has that.
- { name: POD_DUAL_STACK, value: "true" }
{{- end }}
# Pods that are not in `peers` join the cluster with this address.
- name: WARREN_LISTEN_CLUSTER_ADDRESS
  {{- if .Values.standby.enabled }}
  value: {{ .Values.standby.address | quote }}
  {{- else }}
  value: $(WARREN_NODE_NAME).{{ include "warren.name" . }}-nodes:25672
  {{- end }}
{{- include "warren.secretEnv" (list . "warren.nodeSources") }}
{{- if .Values.tls.enabled }}
{{ include "warren.tlsEnv" . }}
{{- end }}
{{- end }}

{{/*
The labels and annotations of a pod that is no node. Arguments: the context, further labels, and further annotations.
Vault's agent could not log in there, because the pod has no token.
*/}}
{{- define "warren.clientMetadata" -}}
{{- $ := first . -}}
{{- $labels := dict "app.kubernetes.io/name" (printf "%s-client" (include "warren.name" $)) -}}
labels: {{ merge $labels (index . 1) (include "warren.podLabels" $ | fromJson) | toJson }}
{{- with merge (last .) (omit ($.Values.podAnnotations | default dict) "vault.hashicorp.com/agent-inject") }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The same for a job that Helm may wait for. It would never end with the sidecar of a service mesh. Arguments: the context, and further annotations. */}}
{{- define "warren.awaitedMetadata" -}}
{{- $annotations := merge (dict "linkerd.io/inject" "disabled") (last .) -}}
{{ include "warren.clientMetadata" (list (first .) (dict "sidecar.istio.io/inject" "false") $annotations) }}
{{- end }}

{{/* A quota on limits.cpu admits a pod only if each of its containers has such a limit. Arguments: the context, and the limit for memory. */}}
{{- define "warren.limits" -}}
limits: { {{ with dig "limits" "cpu" "" ((first .).Values.resources | default dict) }}cpu: {{ toJson . }}, {{ end }}memory: {{ last . }} }
{{- end }}

{{/* The fields of a container that is no node. */}}
{{- define "warren.client" -}}
{{ include "warren.container" . }}
resources:
  requests: { cpu: 100m, memory: 256Mi }
  {{ include "warren.limits" (list . "1Gi") }}
{{- end }}

{{/* Not empty if the service leads to a port for gRPC with TLS. */}}
{{- define "warren.clientTls" -}}
{{- if and .Values.tls.enabled (has (include "warren.portSetting" (list . "grpcTls")) (list "" "7671")) }}yes{{ end -}}
{{- end }}

{{/* The variables with which the command `warren` reaches the cluster. With the certificate of the nodes, it uses the TLS port of this host. */}}
{{- define "warren.clientEnv" -}}
{{- $given := list -}}
{{- range .Values.env }}{{ if and (hasPrefix "WARREN_TLS_" .name) (include "warren.clientTls" $) }}{{ $given = append $given . }}{{ end }}{{ end -}}
{{- $job := dict -}}
{{- if .Values.backup.enabled }}{{ $job = lookup "batch/v1" "CronJob" .Release.Namespace (printf "%s-backup" (include "warren.name" .)) }}{{ end -}}
{{ include "warren.mergedEnv" (list (include "warren.ownClientEnv" .) (dig "spec" "jobTemplate" "spec" "template" "spec" dict $job) $given) }}
{{- end }}

{{- define "warren.ownClientEnv" -}}
- { name: WARREN_ADDRESS, value: "{{ include "warren.name" . }}:7672" }
{{- include "warren.secretEnv" (list . "warren.clientSources") }}
{{- if include "warren.clientTls" . }}
{{ include "warren.tlsEnv" . }}
{{- end }}
{{- end }}
