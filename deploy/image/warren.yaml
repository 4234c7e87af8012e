# What a node in a container begins with; mount another file here, or set WARREN_... variables.
dataDir: /var/lib/warren/data
# A new node uses a volume that is mounted here instead, unless you set another dataDir.
rabbitmqVolume: /var/lib/rabbitmq
rabbitmqDirectory: /etc/rabbitmq
listen:
  host: 0.0.0.0
