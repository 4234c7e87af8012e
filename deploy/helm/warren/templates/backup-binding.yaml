{{- define "warren.bindingJob" -}}
template:
  metadata:
    {{- include "warren.awaitedMetadata" (list . dict) | nindent 4 }}
  spec:
    restartPolicy: Never
    {{- include "warren.pod" . | nindent 4 }}
    containers:
      - name: bind
        {{- include "warren.client" . | nindent 8 }}
        command: ["true"]
        volumeMounts: [{ name: backups, mountPath: /backups }]
    volumes:
      - name: backups
        persistentVolumeClaim: { claimName: {{ include "warren.name" . }}-backups }
{{- end }}
{{- if .Values.backup.enabled -}}
{{- $spec := include "warren.bindingJob" . -}}
# Most storage classes bind a claim when a pod first mounts it, and `helm install --wait` waits for that.
# A job cannot be changed, so its name depends on its contents.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "warren.metadata" (list . (printf "-bind-%s" (sha256sum $spec | trunc 8))) | nindent 2 }}
spec:
  {{- $spec | nindent 2 }}
{{- end }}
