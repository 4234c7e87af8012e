apiVersion: v2
name: warren
description: "A clustered message broker: replicated queues for AMQP 0-9-1, AMQP 1.0, MQTT, STOMP and gRPC."
type: application
version: 2.0.0
appVersion: 2.0.0
kubeVersion: ">=1.27.0-0"
