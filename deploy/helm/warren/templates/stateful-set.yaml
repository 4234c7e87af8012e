{{- define "warren.podTemplate" -}}
{{- $name := include "warren.name" . -}}
{{- $secret := include "warren.secret" . -}}
{{- $scheduling := .Values.scheduling -}}
{{- $hasScripts := or (not .Values.existingSecret) $scheduling.readZones -}}
{{- $files := include "warren.secretFiles" (list . "warren.nodeSources") | fromJson -}}
metadata:
  labels:
    {{ include "warren.selector" . }}
    {{- range $key, $value := omit (include "warren.podLabels" . | fromJson) "app.kubernetes.io/name" }}
    {{ $key }}: {{ $value | quote }}
    {{- end }}
  annotations:
    checksum/config: {{ include "warren.config" . | sha256sum }}
    {{- if .Values.importChangedDefinitions }}
    checksum/definitions: {{ toJson .Values.definitions | sha256sum }}
    {{- end }}
    {{- range $key, $value := include "warren.nodeAnnotations" . | fromJson }}
    {{ $key }}: {{ $value | quote }}
    {{- end }}
spec:
  serviceAccountName: {{ $name }}
  # The preStop hook's wait and pause, the node's stopTimeoutMs, and some seconds more.
  terminationGracePeriodSeconds: {{ include "warren.gracePeriod" . }}
  {{- include "warren.pod" . | nindent 2 }}
  {{- with $scheduling.priorityClassName }}
  priorityClassName: {{ . | quote }}
  {{- end }}
  # The scheduler ignores the spread constraints on machines without a zone label, but not this affinity.
  affinity:
    {{- with $scheduling.nodeAffinity }}
    nodeAffinity: {{ toJson . }}
    {{- end }}
    podAntiAffinity:
      {{- if eq $scheduling.ownMachine "required" }}
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: { {{ include "warren.selector" . }} }
      {{- else }}
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: { {{ include "warren.selector" . }} }
      {{- end }}
  topologySpreadConstraints:
    {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
    - topologyKey: {{ . }}
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: { {{ include "warren.selector" $ }} }
    {{- end }}
  {{- if or $hasScripts .Values.extraInitContainers }}
  initContainers:
    {{- if not .Values.existingSecret }}
    - name: create-secret
      {{- include "warren.container" . | nindent 6 }}
      command: [node, /scripts/create-secret.mjs]
      env:
        {{- if .Values.secretFiles }}
        {{- $paths := list }}
        {{- range include "warren.nodeSources" . | fromYamlArray }}{{ if .isCreated }}{{ $paths = append $paths (include "warren.secretPath" .) }}{{ end }}{{ end }}
        - { name: SECRET_FILES, value: {{ join " " $paths | quote }} }
        {{- else }}
        - name: EXISTING_SECRET
          valueFrom:
            secretKeyRef: { name: {{ $secret }}, key: secret, optional: true }
        {{- end }}
        {{- with .Values.commonLabels }}
        - { name: SECRET_LABELS, value: {{ toJson . | quote }} }
        {{- end }}
        - { name: NODE_EXTRA_CA_CERTS, value: /kubernetes/ca.crt }
        - { name: SECRET_NAME, value: {{ $secret }} }
      resources:
        requests: { cpu: 50m, memory: 128Mi }
        {{ include "warren.limits" (list . "128Mi") }}
      volumeMounts:
        - { name: scripts, mountPath: /scripts, readOnly: true }
        - { name: kubernetes, mountPath: /kubernetes, readOnly: true }
        {{- range $files.mounts }}
        - {{ toJson . }}
        {{- end }}
    {{- end }}
    {{- if $scheduling.readZones }}
    - name: read-zone
      {{- include "warren.container" . | nindent 6 }}
      command: [node, /scripts/read-zone.mjs]
      env:
        - name: MACHINE
          valueFrom:
            fieldRef: { fieldPath: spec.nodeName }
        - { name: NODE_EXTRA_CA_CERTS, value: /kubernetes/ca.crt }
      resources:
        requests: { cpu: 50m, memory: 128Mi }
        {{ include "warren.limits" (list . "128Mi") }}
      volumeMounts:
        - { name: scripts, mountPath: /scripts, readOnly: true }
        - { name: kubernetes, mountPath: /kubernetes, readOnly: true }
        - { name: zone, mountPath: /zone }
    {{- end }}
    {{- range .Values.extraInitContainers }}
    - {{ toJson . }}
    {{- end }}
  {{- end }}
  containers:
    - name: warren
      {{- include "warren.container" . | nindent 6 }}
      args: [server, --config, /etc/warren/warren.yaml]
      # The status of the pod then shows why the node has ended.
      terminationMessagePolicy: FallbackToLogsOnError
      env:
        {{- include "warren.nodeEnv" . | nindent 8 }}
        - { name: POD_TEMPLATE, value: "CHECKSUM-OF-THE-POD" }
      ports:
        {{- range include "warren.clientPorts" . | fromYamlArray }}
        - { name: {{ .name }}, containerPort: {{ .port }} }
        {{- end }}
        - { name: metrics, containerPort: 15692 }
        - { name: cluster, containerPort: 25672 }
      # Alive means that it answers, whether it has found the others or not. It answers when it has read its disk.
      startupProbe:
        httpGet: { path: /healthz, port: metrics }
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 900
        terminationGracePeriodSeconds: 30
      livenessProbe:
        httpGet: { path: /healthz, port: metrics }
        periodSeconds: 10
        timeoutSeconds: 10
        failureThreshold: 6
        # The preStop hook of a hung node hangs, too, and would get the grace period of the pod.
        terminationGracePeriodSeconds: 30
      readinessProbe:
        {{- /* A standby serves no clients, so /readyz would block each update. */}}
        httpGet: { path: {{ ternary "/healthz" "/readyz" .Values.standby.enabled }}, port: metrics }
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 2
      lifecycle:
        preStop:
          # Not before the cluster can do without this node; then clients' load balancers get three seconds to hear of it.
          httpGet: { path: "/safe-to-stop?wait=600&pause=3", port: metrics }
      resources:
        {{- toYaml .Values.resources | nindent 8 }}
      volumeMounts:
        - { name: data, mountPath: /var/lib/warren }
        - { name: config, mountPath: /etc/warren, readOnly: true }
        {{- if .Values.definitions }}
        - { name: definitions, mountPath: /etc/warren-definitions, readOnly: true }
        {{- end }}
        {{- if .Values.tls.enabled }}
        - {{ include "warren.tlsMount" . }}
        {{- end }}
        {{- if $scheduling.readZones }}
        - { name: zone, mountPath: /zone, readOnly: true }
        {{- end }}
        {{- range concat $files.mounts (.Values.extraVolumeMounts | default list) }}
        - {{ toJson . }}
        {{- end }}
    {{- range .Values.extraContainers }}
    - {{ toJson . }}
    {{- end }}
  volumes:
    - name: config
      configMap: { name: {{ $name }}-config }
    {{- if $hasScripts }}
    - name: scripts
      configMap: { name: {{ $name }}-scripts }
    - name: kubernetes
      projected:
        sources:
          - serviceAccountToken: { path: token, expirationSeconds: 600 }
          - configMap:
              name: kube-root-ca.crt
              items: [{ key: ca.crt, path: ca.crt }]
          - downwardAPI:
              items: [{ path: namespace, fieldRef: { fieldPath: metadata.namespace } }]
    {{- end }}
    {{- if .Values.definitions }}
    - name: definitions
      secret: { secretName: {{ $name }}-definitions }
    {{- end }}
    {{- if .Values.tls.enabled }}
    - {{ include "warren.tlsVolume" . }}
    {{- end }}
    {{- if $scheduling.readZones }}
    - name: zone
      emptyDir: {}
    {{- end }}
    {{- with include "warren.vaultToken" . }}
    - name: {{ . }}
      projected: { sources: [{ serviceAccountToken: { path: token } }] }
    {{- end }}
    {{- range concat $files.volumes (.Values.extraVolumes | default list) }}
    - {{ toJson . }}
    {{- end }}
{{- end }}

{{- /* Nodes report this checksum, so the check before an upgrade can tell which pods would restart. */ -}}
{{- define "warren.podChecksum" -}}
{{ include "warren.podTemplate" . | fromYaml | toJson | sha256sum | trunc 16 }}
{{- end }}

{{- $name := include "warren.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "warren.metadata" (list . "") | nindent 2 }}
spec:
  replicas: {{ include "warren.replicas" . }}
  serviceName: {{ $name }}-nodes
  # No node is ready before the others are there.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { {{ include "warren.selector" . }} }
  template:
    {{- include "warren.podTemplate" . | replace "CHECKSUM-OF-THE-POD" (include "warren.podChecksum" .) | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
        {{- /* Kubernetes allows no change of this template. */}}
        {{- $labels := .Values.commonLabels }}
        {{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}{{ $labels = (first .spec.volumeClaimTemplates).metadata.labels }}{{ end }}
        {{- with $labels }}
        labels: {{ toJson . }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }
