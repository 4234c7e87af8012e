# Generated from deploy/helm/warren by node scripts/generators/make-manifests.ts.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: warren
spec:
  maxUnavailable: 1
  # A node that does not start must not keep the machine under it from being emptied.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app.kubernetes.io/name: warren }
