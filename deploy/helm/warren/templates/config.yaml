apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "warren.metadata" (list . "-config") | nindent 2 }}
data:
  warren.yaml: |
    {{- include "warren.openConfig" . | nindent 4 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "warren.metadata" (list . "-scripts") | nindent 2 }}
  # Flux would take the template strings of the scripts for its variables.
  annotations: { kustomize.toolkit.fluxcd.io/substitute: disabled }
data:
  {{- (.Files.Glob "files/{create-secret,read-zone}.mjs").AsConfig | nindent 2 }}
{{- with .Values.definitions }}
---
# Definitions contain hashes of passwords.
apiVersion: v1
kind: Secret
metadata:
  {{- include "warren.metadata" (list $ "-definitions") | nindent 2 }}
data:
  {{ include "warren.definitionsData" . }}
{{- end }}
{{- with include "warren.settingsData" . | fromJson }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "warren.metadata" (list $ "-settings") | nindent 2 }}
data: {{ toJson . }}
{{- end }}
