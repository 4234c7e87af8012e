# The name of the StatefulSet and of the service for clients; all other names begin with it.
# Default: the name of the release, followed by the name or alias of the chart unless it contains that.
fullnameOverride: ""

image:
  repository: warren
  # Default: the version of the chart.
  tag: ""
  # Default: that of Kubernetes.
  pullPolicy: ""
  # Names of secrets for the registry.
  pullSecrets: []

# The number of nodes: 1, or at least 3. Run `warren cluster remove` for each node before you lower it.
replicas: 3
# Nodes that were removed from the cluster, such as warren-4, if a new installation finds their volumes.
removedNodes: []

# Node.js takes half of the memory limit for its heap, up to 2 GiB. Publishers wait when 60 % are in use.
resources:
  requests: { cpu: 500m, memory: 2Gi }
  limits: { memory: 2Gi }

storage:
  size: 10Gi
  # Default: the default class of the Kubernetes cluster.
  className: ""

# A secret with the keys `secret` (at least 16 characters), `user` and `password`.
# Default: the first pod creates one with random contents.
existingSecret: ""
# A secret whose key `secret` the nodes accept, too. To change the secret, name the new one here, and in a second upgrade move it to existingSecret.
secondSecret: ""
# Containers get all secrets and passwords as files instead of environment variables.
secretFiles: false

# Settings of each node, as `warren help configuration` lists them. A change restarts the nodes one after the other.
# The secret, the first user, the name and zone of a node, and `tls` below take precedence.
# Do not change port numbers: the services and probes use the default ones, and the probes need the port for metrics.
# A password here is copied into a Secret, not into the ConfigMap. To keep it out of your values, too, set its variable in `env`.
config: {}
# The time after which Kubernetes kills a pod that stops. It also limits config.stopTimeoutMs, for which the chart's default is 30s.
# Default: ten minutes, in which the cluster may still need the node, and stopTimeoutMs.
terminationGracePeriodSeconds: null
# Further environment variables of each node, as in the specification of a container. They replace variables of the chart.
env: []
# Further volumes of each node and their mounts, as in the specification of a pod: for example, the authority of an LDAP or OAuth 2 server.
extraVolumes: []
extraVolumeMounts: []
# Sidecars and init containers of each node, as in the specification of a pod.
# A sidecar that the node needs until its end is an init container with `restartPolicy: Always`.
extraContainers: []
extraInitContainers: []

serviceAccount:
  annotations: {}

# Skips one check before an upgrade: that no ready pod restarts while a pod with a lower number is not ready.
allowUnreadyPods: false
# The check before an upgrade tests the nodes' pods against all rules of the namespace's LimitRanges. Helm then needs the right to `list limitranges`.
# Default: it tests only their limit for CPU.
readLimitRanges: false

# Definitions that a new cluster imports, in RabbitMQ's format: as values, or with --set-file definitions=FILE.
definitions: {}
# Changed definitions restart the nodes one after the other, and the changed entries are imported.
# Users and permissions that you remove are deleted; queues and policies stay.
importChangedDefinitions: false
# Passwords from secrets for users in `definitions`, such as { shop: { name: shop-login, key: password } }.
# Defaults: the name of the cluster's secret, and the key `password`.
passwords: {}

# RabbitMQ's stream protocol on port 5552, and with `tls` on 5551. For clients outside the cluster, set config.streamAdvertisedHost.
stream:
  enabled: false

# TLS ports in addition to the plain ones, and TLS between nodes.
tls:
  enabled: false
  # A secret with the keys tls.crt, tls.key and ca.crt; the last has the authorities up to the root, and is optional if `nodes` is secret or off. Default: cert-manager creates and renews the certificates.
  # For use between nodes, the certificate must be for servers and clients, and contain the name of each pod:
  # warren-0.warren-nodes, its full name warren-0.warren-nodes.NAMESPACE.svc.cluster.local, or a wildcard for that.
  # Otherwise set `nodes` to secret.
  existingSecret: ""
  # Further names of the service for the certificate from cert-manager.
  dnsNames: []
  # Whether the nodes use these certificates among themselves: offered or required. In a running cluster, set "offered" before "required".
  # With "secret", as without `enabled`, they encrypt with a key from the cluster's secret. With "off", they do not encrypt.
  nodes: offered

service:
  type: ClusterIP
  annotations: {}

# A service for each pod, with which a node in another site reaches the port for nodes.
nodeServices:
  enabled: false
  type: LoadBalancer
  annotations: {}

scheduling:
  # "preferred": pods share a machine only if no other has room. "required": a pod waits for a machine of its own.
  ownMachine: preferred
  # Silences the warning of `warren status` that all pods share one machine.
  allowOneMachine: false
  # Before Kubernetes 1.35: pods ask for the zone of their machine. This grants them the right to `get nodes`.
  readZones: false
  nodeSelector: {}
  nodeAffinity: {}
  tolerations: []
  priorityClassName: ""

# For all objects of the chart, including pods and the Secrets that pods and cert-manager create. Volume claims get those of the installation.
commonLabels: {}

# For all pods: the nodes, the backup, the test, and the check before an upgrade.
podAnnotations: {}
podLabels: {}

# The service mesh of the pods: linkerd, istio-ambient or none. It opens the mesh's port in the network policy, and injects nothing.
# Default: as podAnnotations or podLabels say. Set it if the namespace puts the pods into the mesh. Istio's sidecars need no value.
mesh: ""

# Whether pods run as user and group 1000. Set it to false on OpenShift, which assigns both.
fixedUid: true

# Connections through a service of type NodePort can arrive from the address of a machine, which an ipBlock must then include.
networkPolicy:
  enabled: true
  # Peers, as in a NetworkPolicy, that may reach the ports for clients. Default: all.
  clientsFrom: []
  # Peers that may reach the port for nodes besides the pods of this release, such as [{ ipBlock: { cidr: 10.9.0.0/16 } }] for a standby.
  nodesFrom: []
  # Peers that may reach the port for metrics and health checks, such as the pods of Prometheus. Default: all.
  metricsFrom: []
  # Lets the chart's pods reach only the nodes and the following peers.
  egress:
    enabled: false
    # The DNS servers. Default: all, on the ports 53 and 5353.
    dnsTo: []
    # The addresses of the API server of Kubernetes, such as [{ ipBlock: { cidr: 10.0.0.1/32 } }], on the ports 443 and 6443.
    # It is required unless existingSecret is set and scheduling.readZones is not.
    apiServerTo: []
    # Further rules, as in a NetworkPolicy: for example, for LDAP, webhooks, or the control plane of a service mesh.
    extraRules: []

# Further objects of the release, such as an Ingress for the web UI. They get the namespace and the labels of the chart's objects.
extraObjects: []

# A backup every night. The volume keeps one for each day of the week.
backup:
  enabled: false
  # Starts no backups, and keeps the volume and the CronJob.
  suspend: false
  schedule: "30 2 * * *"
  # With prometheusRule: the age of the last successful backup at which an alert fires.
  alertAfterHours: 26
  size: 20Gi
  className: ""

# Objects for the Prometheus operator. Its selectors usually demand a label, such as { release: prometheus }.
podMonitor:
  enabled: false
  labels: {}
prometheusRule:
  enabled: false
  labels: {}

# Runs one node as the standby of a cluster in another site. It needs the secret of that cluster in `existingSecret`,
# and a name other than that of the cluster's pods.
standby:
  enabled: false
  # The nodes of the cluster: [{ name: warren-0, address: "203.0.113.10:25672" }, ...]
  peers: []
  # The HOST:PORT at which these nodes reach the standby.
  address: ""
