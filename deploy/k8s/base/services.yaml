# Generated from deploy/helm/warren by node scripts/generators/make-manifests.ts.
# For clients: any node serves any of them.
apiVersion: v1
kind: Service
metadata:
  name: warren
spec:
  selector: { app.kubernetes.io/name: warren }
  ports:
    - { name: amqp, port: 5672, targetPort: amqp, appProtocol: amqp }
    - { name: grpc, port: 7672, targetPort: grpc, appProtocol: kubernetes.io/h2c }
    - { name: mqtt, port: 1883, targetPort: mqtt, appProtocol: tcp }
    - { name: mqtt-web, port: 15675, targetPort: mqtt-web, appProtocol: kubernetes.io/ws }
    - { name: stomp, port: 61613, targetPort: stomp, appProtocol: tcp }
    - { name: stomp-web, port: 15674, targetPort: stomp-web, appProtocol: kubernetes.io/ws }
    - { name: management, port: 15672, targetPort: management, appProtocol: http }
---
# For the nodes. They have to find each other before they are ready: that is how a cluster begins.
apiVersion: v1
kind: Service
metadata:
  name: warren-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: warren }
  ports:
    - { name: cluster, port: 25672, targetPort: cluster, appProtocol: tcp }
    - { name: metrics, port: 15692, targetPort: metrics, appProtocol: http }
