dataDir: /var/lib/warren/data
stopTimeoutMs: 30000
listen:
  host: 0.0.0.0
loopbackUsers: ""
