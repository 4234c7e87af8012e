{{/* How secrets reach the containers: as variables, or with `secretFiles` as files. Only Secrets contain one. */}}

{{/*
Moves the secrets of a section of the settings into a dict, by their variables. Arguments: the section, its path with a final dot, and the dict.
It fails for a value that the node would read differently from a variable. Nodes take their own secrets byte for byte.
*/}}
{{- define "warren.takeSecrets" -}}
{{- $section := first . -}}
{{- $secrets := list "secret" "secondSecret" "defaultPassword" "tls.keyPassword" "ldap.dnLookupBind.password" "mqttAnonymousPassword" "stompAnonymousPassword" "tracing.headers" -}}
{{- $urls := list "push.proxy" "tracing.endpoint" "oauth2.issuer" "oauth2.jwksUrl" -}}
{{- range $key, $value := $section -}}
  {{- $path := print (index $ 1) $key -}}
  {{- if and (eq $path "tracing.headers") (kindIs "map" $value) -}}
    {{- $pairs := list -}}
    {{- range $name, $text := $value -}}
      {{- if or (not (kindIs "string" $text)) (contains "," (toString $text)) -}}
        {{- fail (printf "config.tracing.headers reaches the nodes as a variable from a Secret, so the value of %s must be a string without a comma" $name) -}}
      {{- end -}}
      {{- $pairs = append $pairs (printf "%s=%s" $name $text) -}}
    {{- end -}}
    {{- $value = join "," $pairs -}}
  {{- end -}}
  {{- if kindIs "map" $value -}}
    {{- include "warren.takeSecrets" (list $value (print $path ".") (last $)) -}}
  {{- else if and $value (or (has $path $secrets) (and (has $path $urls) (regexMatch "[@?]" (toString $value)))) -}}
    {{- if not (kindIs "string" $value) }}{{ fail (printf "config.%s must be a string: put it in quotes" $path) }}{{ end -}}
    {{- $isMisread := regexMatch "^\\s*$|^\".*\"\\s*$|^'.*'\\s*$|\\p{Cc}." (replace "\n" "\t" $value) -}}
    {{- if and $isMisread (not (has $path (list "secret" "secondSecret" "defaultPassword"))) -}}
      {{- fail (printf "config.%s reaches the nodes as a variable from a Secret, so it cannot be blank, begin and end with quotes, or have control characters" $path) -}}
    {{- end -}}
    {{- $_ := set (last $) (printf "WARREN_%s" (regexReplaceAll "([a-z])([A-Z])" $path "${1}_${2}" | replace "." "_" | upper)) $value -}}
    {{- $_ := unset $section $key -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* The configuration file without its secrets, for the ConfigMap. */}}
{{- define "warren.openConfig" -}}
{{- $config := include "warren.config" . | fromYaml -}}
{{- include "warren.takeSecrets" (list $config "" dict) -}}
{{ toYaml $config }}
{{- end }}

{{/* The `data` of a Secret with the secrets of the configuration file, except for those that other values replace. */}}
{{- define "warren.settingsData" -}}
{{- $found := dict -}}
{{- include "warren.takeSecrets" (list (include "warren.config" . | fromYaml) "" $found) -}}
{{- if .Values.secondSecret }}{{ $_ := unset $found "WARREN_SECOND_SECRET" }}{{ end -}}
{{- range .Values.env }}{{ $found = omit $found .name (trimSuffix "_FILE" .name) }}{{ end -}}
{{- $data := dict -}}
{{- range $variable, $text := omit $found "WARREN_SECRET" "WARREN_DEFAULT_PASSWORD" }}{{ $_ := set $data $variable (b64enc $text) }}{{ end -}}
{{ toJson $data }}
{{- end }}

{{/* The secrets with which nodes and the command `warren` log in, as a list of sources: a variable, and the name and key of its Secret. */}}
{{- define "warren.loginSources" -}}
{{- $name := include "warren.secret" . -}}
{{- $pairs := list (list "WARREN_SECRET" "secret") (list "WARREN_DEFAULT_USER" "user") (list "WARREN_DEFAULT_PASSWORD" "password") -}}
{{- /* The manual's commands name these variables. */ -}}
{{- if not .Values.secretFiles }}{{ $pairs = concat $pairs (list (list "WARREN_USER" "user") (list "WARREN_PASSWORD" "password")) }}{{ end -}}
{{- range $pairs }}
- {{ dict "variable" (first .) "name" $name "key" (last .) "isCreated" (not $.Values.existingSecret) | toJson }}
{{- end }}
{{- end }}

{{/* The sources of a node. A variable and its file exclude each other, so a source gives way to the other form in `env`. */}}
{{- define "warren.nodeSources" -}}
{{- $sources := include "warren.loginSources" . | fromYamlArray -}}
{{- with .Values.secondSecret }}{{ $sources = append $sources (dict "variable" "WARREN_SECOND_SECRET" "name" . "key" "secret") }}{{ end -}}
{{- range $user, $source := .Values.passwords -}}
  {{- $name := $source.name | default (include "warren.secret" $) -}}
  {{- $isCreated := and (not $.Values.existingSecret) (eq $name (include "warren.secret" $)) -}}
  {{- $sources = append $sources (dict "variable" (include "warren.passwordVariable" $user) "name" $name "key" ($source.key | default "password") "isCreated" $isCreated) -}}
{{- end -}}
{{- range $variable, $_ := include "warren.settingsData" . | fromJson -}}
  {{- $sources = append $sources (dict "variable" $variable "name" (printf "%s-settings" (include "warren.name" $)) "key" $variable) -}}
{{- end -}}
{{- $given := list -}}
{{- range .Values.env }}{{ if or .value .valueFrom }}{{ $given = append $given .name }}{{ end }}{{ end -}}
{{- $kept := list -}}
{{- range $sources -}}
  {{- if not (has (ternary .variable (print .variable "_FILE") (not (not $.Values.secretFiles))) $given) }}{{ $kept = append $kept . }}{{ end -}}
{{- end -}}
{{ toYaml $kept }}
{{- end }}

{{/*
The sources of a pod that runs the command `warren`. It logs in with the cluster's secret. It needs the first user only if `env` gives the nodes
another secret, or if the secret may be too short for a login, which only a single node accepts.
*/}}
{{- define "warren.clientSources" -}}
{{- $needsUser := and .Values.existingSecret (eq (int .Values.replicas) 1) -}}
{{- range .Values.env }}{{ $needsUser = or $needsUser (has .name (list "WARREN_SECRET" "WARREN_SECRET_FILE")) }}{{ end -}}
{{- range include "warren.loginSources" . | fromYamlArray }}
{{- if or $needsUser (eq .variable "WARREN_SECRET") }}
- {{ toJson . }}
{{- end }}
{{- end }}
{{- if and (include "warren.clientTls" .) (include "warren.settingsData" . | fromJson).WARREN_TLS_KEY_PASSWORD }}
- { variable: WARREN_TLS_KEY_PASSWORD, name: {{ include "warren.name" . }}-settings, key: WARREN_TLS_KEY_PASSWORD }
{{- end }}
{{- end }}

{{- define "warren.secretPath" -}}
/etc/warren-secrets/{{ .variable }}/{{ .key }}
{{- end }}

{{/* The variables for sources. Arguments: the context, and the name of the template with the sources. */}}
{{- define "warren.secretEnv" -}}
{{- range include (last .) (first .) | fromYamlArray }}
{{- if (first $).Values.secretFiles }}
- { name: {{ .variable }}_FILE, value: {{ include "warren.secretPath" . | quote }} }
{{- else }}
- name: {{ .variable }}
  valueFrom:
    secretKeyRef: { name: {{ quote .name }}, key: {{ quote .key }} }
{{- end }}
{{- end }}
{{- end }}

{{/* The `volumes` and `mounts` for sources, with the same arguments. A Secret that the first pod creates is optional. */}}
{{- define "warren.secretFiles" -}}
{{- $ := first . -}}
{{- $volumes := list -}}
{{- $mounts := list -}}
{{- range $.Values.secretFiles | empty | ternary list (include (last .) $ | fromYamlArray) -}}
  {{- $name := printf "secret-%s" (lower .variable | replace "_" "-") -}}
  {{- $secret := dict "secretName" .name "items" (list (dict "key" .key "path" .key)) -}}
  {{- if .isCreated }}{{ $_ := set $secret "optional" true }}{{ end -}}
  {{- if $.Values.fixedUid }}{{ $_ := set $secret "defaultMode" 0440 }}{{ end -}}
  {{- $volumes = append $volumes (dict "name" $name "secret" $secret) -}}
  {{- $mounts = append $mounts (dict "name" $name "mountPath" (include "warren.secretPath" . | dir) "readOnly" true) -}}
{{- end -}}
{{ dict "volumes" $volumes "mounts" $mounts | toJson }}
{{- end }}
