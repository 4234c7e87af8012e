# For clients: any node serves any of them.
apiVersion: v1
kind: Service
metadata:
  {{- include "warren.metadata" (list . "") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- if ne .Values.service.type "ClusterIP" }}
  type: {{ .Values.service.type }}
  {{- end }}
  {{- if and (eq .Values.service.type "LoadBalancer") .Values.networkPolicy.clientsFrom }}
  # Otherwise the network policy would see the address of a machine instead of that of the client.
  externalTrafficPolicy: Local
  {{- end }}
  selector: { {{ include "warren.selector" . }} }
  ports:
    {{- range include "warren.openPorts" . | fromYamlArray }}
    - { name: {{ .name }}, port: {{ .port }}, targetPort: {{ .name }}, appProtocol: {{ .appProtocol }} }
    {{- end }}
---
# For the nodes. They have to find each other before they are ready: that is how a cluster begins.
apiVersion: v1
kind: Service
metadata:
  {{- include "warren.metadata" (list . "-nodes") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { {{ include "warren.selector" . }} }
  ports:
    - { name: cluster, port: 25672, targetPort: cluster, appProtocol: tcp }
    - { name: metrics, port: 15692, targetPort: metrics, appProtocol: http }
{{- if .Values.nodeServices.enabled }}
{{- range include "warren.replicas" . | int | until }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "warren.metadata" (list $ (printf "-%d" .)) | nindent 2 }}
  {{- with $.Values.nodeServices.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ $.Values.nodeServices.type }}
  {{- if eq $.Values.nodeServices.type "LoadBalancer" }}
  # Otherwise the network policy would see the address of a machine instead of that of the other site.
  externalTrafficPolicy: Local
  {{- end }}
  publishNotReadyAddresses: true
  selector: { statefulset.kubernetes.io/pod-name: {{ include "warren.name" $ }}-{{ . }} }
  ports:
    - { name: cluster, port: 25672, targetPort: cluster, appProtocol: tcp }
{{- end }}
{{- end }}
