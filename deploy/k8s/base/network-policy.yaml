# Generated from deploy/helm/warren by node scripts/generators/make-manifests.ts.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: warren
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: warren }
  policyTypes: [ Ingress ]
  ingress:
    # Only nodes may connect to the port for nodes. A standby in another site needs a further entry here.
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: warren }
      ports: [ { port: cluster } ]
    - ports:
        - port: amqp
        - port: grpc
        - port: mqtt
        - port: mqtt-web
        - port: stomp
        - port: stomp-web
        - port: management
    - ports: [ { port: metrics } ]
