apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "warren.metadata" (list . "") | nindent 2 }}
  {{- with (.Values.serviceAccount).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false
{{- if not .Values.existingSecret }}
---
# The first pod makes the secret that all nodes share. It may create secrets in this namespace, but not read them.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "warren.metadata" (list . "-create-secret") | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "warren.metadata" (list . "-create-secret") | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "warren.name" . }}-create-secret
subjects:
  - kind: ServiceAccount
    name: {{ include "warren.name" . }}
{{- end }}
{{- if .Values.scheduling.readZones }}
{{- $role := printf "%s-read-zone.%s" (include "warren.name" .) .Release.Namespace }}
---
# Machines belong to no namespace, so these names contain that of the release.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels:
    {{- include "warren.labels" (list . dict) | trim | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels:
    {{- include "warren.labels" (list . dict) | trim | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $role }}
subjects:
  - kind: ServiceAccount
    name: {{ include "warren.name" . }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
