{{- $name := include "warren.name" . -}}
{{- $replicas := include "warren.replicas" . | int -}}
{{- /*
The job runs before Helm changes anything, so it brings the new configuration and definitions along, and needs no object that the upgrade may create.
It has the variables and files of the first pod. Those from secrets and config maps are optional, and other volumes are empty.
*/ -}}
{{- $settings := include "warren.settingsData" . | fromJson -}}
{{- $hookSecrets := dict -}}
{{- if $settings }}{{ $_ := set $hookSecrets (printf "%s-settings" $name) (printf "%s-check" $name) }}{{ end -}}
{{- $env := list -}}
{{- $variables := list -}}
{{- range $variable := include "warren.nodeEnv" . | fromYamlArray -}}
  {{- $from := $variable.valueFrom | default dict -}}
  {{- with $from.secretKeyRef }}{{ $_ := set . "name" (get $hookSecrets .name | default .name) }}{{ end -}}
  {{- with $from.secretKeyRef | default $from.configMapKeyRef -}}
    {{- if not .optional }}{{ $variables = append $variables $variable.name }}{{ end -}}
    {{- $_ := set . "optional" true -}}
  {{- end -}}
  {{- if eq (dig "fieldRef" "fieldPath" "" $from) "metadata.name" -}}
    {{- $variable = dict "name" $variable.name "value" (printf "%s-0" $name) -}}
  {{- end -}}
  {{- if eq $variable.name "NODE_OPTIONS" }}{{ $_ := set $variable "name" "NODE_OPTIONS_OF_NODES" }}{{ end -}}
  {{- if ne $variable.name "WARREN_ZONE_FILE" }}{{ $env = append $env $variable }}{{ end -}}
{{- end -}}
{{- $volumes := .Values.extraVolumes | default list | deepCopy -}}
{{- $mounts := .Values.extraVolumeMounts | default list -}}
{{- if .Values.tls.enabled -}}
  {{- $volumes = append $volumes (include "warren.tlsVolume" . | fromYaml) -}}
  {{- $mounts = append $mounts (include "warren.tlsMount" . | fromYaml) -}}
{{- end -}}
{{- if .Values.definitions -}}
  {{- $volumes = append $volumes (dict "name" "definitions" "secret" (dict "secretName" (printf "%s-check" $name))) -}}
  {{- $mounts = append $mounts (dict "name" "definitions" "mountPath" "/etc/warren-definitions" "readOnly" true) -}}
{{- end -}}
{{- if hasKey (.Values.podAnnotations | default dict) "vault.hashicorp.com/agent-inject" -}}
  {{- $volumes = append $volumes (dict "name" "vault-agent") -}}
  {{- $mounts = append $mounts (dict "name" "vault-agent" "mountPath" "/vault/secrets") -}}
{{- end -}}
{{- $paths := list -}}
{{- range $mounts }}{{ $paths = append $paths .mountPath }}{{ end -}}
{{- $files := include "warren.secretFiles" (list . "warren.nodeSources") | fromJson -}}
{{- range $files.volumes }}{{ $_ := set .secret "secretName" (get $hookSecrets .secret.secretName | default .secret.secretName) }}{{ end -}}
{{- $volumes = concat $volumes $files.volumes -}}
{{- $mounts = concat $mounts $files.mounts -}}
{{- /* Only the certificate can be right for one pod and wrong for another, and cert-manager adds the names of new pods. */ -}}
{{- $checkedPods := list -}}
{{- range and .Values.tls.enabled .Values.tls.existingSecret | empty | ternary 1 $replicas | until -}}
  {{- $checkedPods = append $checkedPods (dict "name" (printf "%s-%d" $name .) "address" (printf "%s-%d.%s-nodes:25672" $name . $name)) -}}
{{- end -}}
{{- $pods := list -}}
{{- range max 3 $replicas | int | until -}}
  {{- $pods = append $pods (dict "name" (printf "%s-%d" $name .) "host" (printf "%s-%d.%s-nodes" $name . $name)) -}}
{{- end -}}
{{- $upgrade := dict "name" $name "replicas" $replicas "checkedPods" $checkedPods "pods" $pods "variables" $variables "mounts" $paths -}}
{{- $_ := set $upgrade "template" (include "warren.podChecksum" .) -}}
{{- $_ := set $upgrade "namespace" .Release.Namespace -}}
{{- $_ := set $upgrade "createsSecret" (not .Values.existingSecret) -}}
{{- $_ := set $upgrade "allowsUnreadyPods" .Values.allowUnreadyPods -}}
{{- $_ := set $upgrade "hasDefinitions" (not (empty .Values.definitions)) -}}
{{- $pod := (include "warren.podTemplate" . | fromYaml).spec -}}
{{- $containers := list -}}
{{- range concat ($pod.initContainers | default list) $pod.containers -}}
  {{- $isInit := and (not (has . $pod.containers)) (not .restartPolicy) -}}
  {{- $containers = append $containers (dict "name" .name "resources" .resources "isInit" $isInit) -}}
{{- end -}}
{{- $_ := set $upgrade "containers" $containers -}}
{{- $limitRules := list -}}
{{- if and .Values.readLimitRanges .Release.IsUpgrade -}}
  {{- range lookup "v1" "LimitRange" .Release.Namespace "" | dig "items" list }}{{ $limitRules = concat $limitRules (.spec.limits | default list) }}{{ end -}}
{{- end -}}
{{- $_ := set $upgrade "limitRules" $limitRules -}}
{{- if or .Values.definitions $settings -}}
apiVersion: v1
kind: Secret
metadata:
  {{- include "warren.metadata" (list $ "-check") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  {{- with .Values.definitions }}
  {{ include "warren.definitionsData" . }}
  {{- end }}
  {{- range $variable, $text := $settings }}
  {{ $variable }}: {{ quote $text }}
  {{- end }}
---
{{ end -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "warren.metadata" (list . "-check") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed,hook-succeeded
    # Flux would take the template strings of the script for its variables.
    kustomize.toolkit.fluxcd.io/substitute: disabled
spec:
  backoffLimit: 0
  # A pod that cannot start, for example without its image, must not hold the upgrade for ever.
  activeDeadlineSeconds: 900
  template:
    metadata:
      {{- include "warren.awaitedMetadata" (list . (dict "warren.yaml" (include "warren.openConfig" .))) | nindent 6 }}
    spec:
      restartPolicy: Never
      {{- include "warren.pod" . | nindent 6 }}
      {{- with .Values.scheduling.nodeAffinity }}
      affinity: { nodeAffinity: {{ toJson . }} }
      {{- end }}
      containers:
        - name: warren
          {{- include "warren.client" . | nindent 10 }}
          command: [node, --input-type=module, --eval, {{ .Files.Get "files/check-upgrade.mjs" | toJson }}]
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            {{- range $env }}
            - {{ toJson . }}
            {{- end }}
            - name: SET_BY_LIMIT_RANGE
              valueFrom:
                fieldRef: { fieldPath: "metadata.annotations['kubernetes.io/limit-ranger']" }
            - { name: UPGRADE, value: {{ toJson $upgrade | toJson }} }
          volumeMounts:
            - { name: data, mountPath: /var/lib/warren }
            - { name: config, mountPath: /etc/warren, readOnly: true }
            {{- range $mounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - { name: data, emptyDir: {} }
        - name: config
          downwardAPI:
            items: [{ path: warren.yaml, fieldRef: { fieldPath: "metadata.annotations['warren.yaml']" } }]
        {{- range $volume := $volumes }}
        {{- with .secret | default .configMap }}
        {{- $_ := set . "optional" true }}
        - {{ toJson $volume }}
        {{- else }}
        - { name: {{ $volume.name | quote }}, emptyDir: {} }
        {{- end }}
        {{- end }}
