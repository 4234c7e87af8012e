# Generated from deploy/helm/warren by node scripts/generators/make-manifests.ts.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: warren
spec:
  replicas: 3
  serviceName: warren-nodes
  # No node is ready before the others are there.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: warren }
  template:
    metadata:
      labels:
        app.kubernetes.io/name: warren
    spec:
      serviceAccountName: warren
      # The preStop hook's wait and pause, the node's stopTimeoutMs, and some seconds more.
      terminationGracePeriodSeconds: 652
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        # New volumes belong to root: the group may write.
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # The scheduler ignores the spread constraints on machines without a zone label, but not this affinity.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app.kubernetes.io/name: warren }
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: warren }
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: warren }
      initContainers:
        - name: create-secret
          image: warren
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ ALL ] }
          command: [ node, /scripts/create-secret.mjs ]
          env:
            - name: EXISTING_SECRET
              valueFrom:
                secretKeyRef: { name: warren, key: secret, optional: true }
            - { name: NODE_EXTRA_CA_CERTS, value: /kubernetes/ca.crt }
            - { name: SECRET_NAME, value: warren }
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 128Mi }
          volumeMounts:
            - { name: scripts, mountPath: /scripts, readOnly: true }
            - { name: kubernetes, mountPath: /kubernetes, readOnly: true }
      containers:
        - name: warren
          image: warren
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ ALL ] }
          args: [ server, --config, /etc/warren/warren.yaml ]
          # The status of the pod then shows why the node has ended.
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - name: WARREN_NODE_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            # Where the pod runs. Kubernetes tells the zone from 1.35 on.
            - name: ZONE
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" }
            - name: MACHINE
              valueFrom:
                fieldRef: { fieldPath: spec.nodeName }
            - { name: WARREN_ZONE, value: $(ZONE)/$(MACHINE) }
            - { name: POD_MACHINE, value: $(MACHINE) }
            # With the host 0.0.0.0, the node also listens on IPv6 if the pod has that.
            - { name: POD_DUAL_STACK, value: "true" }
            # Pods that are not in `peers` join the cluster with this address.
            - name: WARREN_LISTEN_CLUSTER_ADDRESS
              value: $(WARREN_NODE_NAME).warren-nodes:25672
            - name: WARREN_SECRET
              valueFrom:
                secretKeyRef: { name: "warren", key: "secret" }
            - name: WARREN_DEFAULT_USER
              valueFrom:
                secretKeyRef: { name: "warren", key: "user" }
            - name: WARREN_DEFAULT_PASSWORD
              valueFrom:
                secretKeyRef: { name: "warren", key: "password" }
            - name: WARREN_USER
              valueFrom:
                secretKeyRef: { name: "warren", key: "user" }
            - name: WARREN_PASSWORD
              valueFrom:
                secretKeyRef: { name: "warren", key: "password" }
          ports:
            - { name: amqp, containerPort: 5672 }
            - { name: grpc, containerPort: 7672 }
            - { name: mqtt, containerPort: 1883 }
            - { name: mqtt-web, containerPort: 15675 }
            - { name: stomp, containerPort: 61613 }
            - { name: stomp-web, containerPort: 15674 }
            - { name: management, containerPort: 15672 }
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
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          lifecycle:
            preStop:
              # Not before the cluster can do without this node; then clients' load balancers get three seconds to hear of it.
              httpGet: { path: "/safe-to-stop?wait=600&pause=3", port: metrics }
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 2Gi
          volumeMounts:
            - { name: data, mountPath: /var/lib/warren }
            - { name: config, mountPath: /etc/warren, readOnly: true }
      volumes:
        - name: config
          configMap: { name: warren-config }
        - name: scripts
          configMap: { name: warren-scripts }
        - name: kubernetes
          projected:
            sources:
              - serviceAccountToken: { path: token, expirationSeconds: 600 }
              - configMap:
                  name: kube-root-ca.crt
                  items: [ { key: ca.crt, path: ca.crt } ]
              - downwardAPI:
                  items: [ { path: namespace, fieldRef: { fieldPath: metadata.namespace } } ]
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ ReadWriteOnce ]
        resources:
          requests: { storage: 10Gi }
