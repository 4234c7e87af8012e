# Generated from deploy/helm/warren by node scripts/generators/make-manifests.ts.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: warren
automountServiceAccountToken: false
---
# The first pod makes the secret that all nodes share. It may create secrets in this namespace, but not read them.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: warren-create-secret
rules:
  - apiGroups: [ "" ]
    resources: [ secrets ]
    verbs: [ create ]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: warren-create-secret
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: warren-create-secret
subjects:
  - kind: ServiceAccount
    name: warren
