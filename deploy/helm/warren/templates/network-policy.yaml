{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "warren.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels: { {{ include "warren.selector" . }} }
  policyTypes: [Ingress]
  ingress:
    # Only nodes may connect to the port for nodes. A standby in another site needs a further entry here.
    - from:
        - podSelector:
            matchLabels: { {{ include "warren.selector" . }} }
        {{- range .Values.networkPolicy.nodesFrom }}
        - {{ toJson . }}
        {{- end }}
      ports: [{ port: cluster }]
    - ports:
        {{- range include "warren.clientPorts" . | fromYamlArray }}
        - port: {{ .name }}
        {{- end }}
      {{- with .Values.networkPolicy.clientsFrom }}
      from:
        # The pods of the backup and of `helm test`.
        - podSelector:
            matchLabels: { app.kubernetes.io/name: {{ include "warren.name" $ }}-client }
        {{- range . }}
        - {{ toJson . }}
        {{- end }}
      {{- end }}
    - ports: [{ port: metrics }]
      {{- with .Values.networkPolicy.metricsFrom }}
      from:
        # The check before an upgrade.
        - podSelector:
            matchLabels: { app.kubernetes.io/name: {{ include "warren.name" $ }}-client }
        {{- range . }}
        - {{ toJson . }}
        {{- end }}
      {{- end }}
{{- end }}
