{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) -}}
{{- $name := include "warren.name" . -}}
# An authority of this cluster's own, and the nodes' certificate. Clients trust ca.crt of the secret `{{ $name }}-tls`.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "warren.metadata" (list . "-self-signed") | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "warren.metadata" (list . "-authority") | nindent 2 }}
spec:
  secretName: {{ $name }}-authority
  {{- with .Values.commonLabels }}
  secretTemplate: { labels: {{ toJson . }} }
  {{- end }}
  commonName: Warren's authority
  isCA: true
  duration: 87600h
  issuerRef: { name: {{ $name }}-self-signed, kind: Issuer }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "warren.metadata" (list . "") | nindent 2 }}
spec:
  ca: { secretName: {{ $name }}-authority }
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "warren.metadata" (list . "") | nindent 2 }}
spec:
  secretName: {{ $name }}-tls
  {{- with .Values.commonLabels }}
  secretTemplate: { labels: {{ toJson . }} }
  {{- end }}
  commonName: {{ $name }}
  issuerRef: { name: {{ $name }}, kind: Issuer }
  privateKey: { rotationPolicy: Always }
  usages: [server auth, client auth]
  dnsNames:
    # The service, as clients in this namespace and in others call it.
    - {{ $name }}
    - {{ $name }}.{{ .Release.Namespace }}
    - {{ $name }}.{{ .Release.Namespace }}.svc
    - {{ $name }}.{{ .Release.Namespace }}.svc.cluster.local
    - localhost
    {{- range .Values.tls.dnsNames }}
    - {{ . | quote }}
    {{- end }}
    # The nodes, at least five.
    {{- range max 5 .Values.replicas | int | until }}
    - {{ $name }}-{{ . }}.{{ $name }}-nodes
    {{- end }}
{{- end }}
