# Three nodes on three machines, with room: kubectl apply -k deploy/k8s/production
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: warren
resources: [../base]
# With cert-manager in the cluster: TLS for clients and between nodes.
# components: [../tls]
# Before Kubernetes 1.35: the zones of the machines.
# components: [../zones]
# Each namespace needs its own binding for that.
replacements:
  - source: { kind: ServiceAccount, name: warren, fieldPath: metadata.namespace }
    targets:
      - select: { kind: ClusterRoleBinding }
        fieldPaths: [metadata.name]
        options: { delimiter: ".", index: 1 }
      - select: { kind: ClusterRoleBinding }
        fieldPaths: [subjects.0.namespace]
# The number of nodes. Change it here, not with kubectl scale.
# replicas: [{ name: warren, count: 5 }]
images:
  # A pattern, which also matches if the base has set the registry.
  - name: (.*/)?warren
    # newName: registry.example.com/warren
    newTag: 2.0.0
patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata:
        name: warren
      spec:
        template:
          spec:
            # Two nodes on one machine would be lost together.
            affinity:
              podAntiAffinity:
                requiredDuringSchedulingIgnoredDuringExecution:
                  - topologyKey: kubernetes.io/hostname
                    labelSelector:
                      matchLabels: { app.kubernetes.io/name: warren }
            containers:
              - name: warren
                resources:
                  requests: { cpu: "2", memory: 4Gi }
                  limits: { memory: 4Gi }
  - target: { kind: StatefulSet }
    patch: |
      - { op: replace, path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage, value: 100Gi }
      # Without it the volumes have the cluster's default class.
      # - { op: add, path: /spec/volumeClaimTemplates/0/spec/storageClassName, value: fast-ssd }
