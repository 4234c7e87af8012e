{{- if not .Values.standby.enabled -}}
# `helm test` publishes and consumes a message, in a queue of its own.
apiVersion: v1
kind: Pod
metadata:
  {{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
  {{- $own := include "warren.clientMetadata" (list . dict $hook) | fromYaml }}
  {{- include "warren.metadata" (list . "-test") | fromYaml | merge $own | toYaml | nindent 2 }}
spec:
  restartPolicy: Never
  {{- include "warren.pod" . | nindent 2 }}
  containers:
    - name: test
      {{- include "warren.client" . | nindent 6 }}
      env:
        {{- include "warren.clientEnv" . | nindent 8 }}
      command:
        - sh
        - -ec
        - |
          # A new service is not reachable at once, and DNS may still have the address of an earlier one.
          for attempt in $(seq 12); do warren cluster members && break; sleep 5; done
          queue=helm-test-$(date +%s)
          warren messages publish "$queue" 'Hello!' --create --vhost "$1"
          warren messages get "$queue" --vhost "$1" | grep 'Hello!'
          warren queues delete "$queue" --if-empty --vhost "$1"
        - test
        - {{ .Values.config | default dict | dig "defaultVhost" "/" | quote }}
  {{- $files := include "warren.secretFiles" (list . "warren.clientSources") | fromJson }}
  {{- if include "warren.clientTls" . }}
    {{- $_ := set $files "volumes" (append $files.volumes (include "warren.tlsVolume" . | fromYaml)) }}
    {{- $_ := set $files "mounts" (append $files.mounts (include "warren.tlsMount" . | fromYaml)) }}
  {{- end }}
  {{- if $files.volumes }}
      volumeMounts: {{ toJson $files.mounts }}
  volumes: {{ toJson $files.volumes }}
  {{- end }}
{{- end }}
