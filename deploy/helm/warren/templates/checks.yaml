{{- /* Refuses values that would harm the cluster. This file renders no object. */ -}}
{{- $name := include "warren.name" . -}}
{{- $replicas := include "warren.replicas" . | int -}}
{{- if eq $replicas 2 -}}
  {{- fail "replicas must be 1, or at least 3: two nodes have no majority when one of them fails" -}}
{{- end -}}
{{- if and .Values.passwords (not .Values.definitions) (not (.Values.config).definitionsFile) -}}
  {{- fail "passwords needs definitions with these users" -}}
{{- end -}}
{{- if and .Values.definitions (kindIs "map" .Values.definitions) -}}
  {{- $users := list -}}
  {{- range .Values.definitions.users }}{{ $users = append $users .name }}{{ end -}}
  {{- range $user, $_ := .Values.passwords -}}
    {{- if not (has $user $users) }}{{ fail (printf "passwords names %s, who is not in definitions.users; if you have removed this user, add --set passwords.%s=null" $user $user) }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- if .Values.standby.enabled -}}
  {{- if not (and .Values.existingSecret .Values.standby.peers .Values.standby.address) -}}
    {{- fail "a standby needs existingSecret, standby.peers and standby.address" -}}
  {{- end -}}
  {{- if and .Values.tls.enabled (not .Values.tls.existingSecret) (has (include "warren.tlsNodes" .) (list "offered" "required")) -}}
    {{- fail "a standby with certificates between nodes needs tls.existingSecret, with a certificate from the authority of the primary" -}}
  {{- end -}}
  {{- range .Values.standby.peers -}}
    {{- if eq .name (printf "%s-0" $name) -}}
      {{- fail (printf "the standby would have the name of its peer %s: choose another name for the release" .name) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- /* Without a StatefulSet, as after `helm uninstall`, only the volumes show how many nodes the cluster has. */ -}}
{{- if not (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) -}}
  {{- $unused := list -}}
  {{- range lookup "v1" "PersistentVolumeClaim" .Release.Namespace "" | dig "items" list -}}
    {{- $number := trimPrefix (printf "data-%s-" $name) .metadata.name -}}
    {{- $isOwn := regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name -}}
    {{- if and $isOwn (ge (atoi $number) $replicas) (not (has (printf "%s-%s" $name $number) $.Values.removedNodes)) -}}
      {{- $unused = append $unused .metadata.name -}}
    {{- end -}}
  {{- end -}}
  {{- if $unused -}}
    {{- fail (printf "replicas is %d, so no node would use these volumes, on which queues may have replicas: %s. Set replicas to the number of nodes that the cluster had. If these nodes were removed from the cluster, name them in removedNodes." $replicas (join ", " $unused)) -}}
  {{- end -}}
{{- end -}}
