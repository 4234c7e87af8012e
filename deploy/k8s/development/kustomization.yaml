# One small node that everybody may use as guest, password guest: kubectl apply -k deploy/k8s/development
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: warren
resources: [../base]
configMapGenerator:
  - name: warren-config
    behavior: merge
    files: [warren.yaml]
secretGenerator:
  - name: warren
    # A secret this short counts as none, so it admits no node and no login.
    literals: [user=guest, password=guest, secret=none]
generatorOptions:
  labels: { app.kubernetes.io/part-of: warren }
patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata:
        name: warren
      spec:
        replicas: 1
        template:
          spec:
            containers:
              - name: warren
                resources:
                  requests: { cpu: 100m, memory: 512Mi }
                  limits: { memory: 512Mi }
  - target: { kind: StatefulSet }
    patch: |
      - { op: replace, path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage, value: 1Gi }
