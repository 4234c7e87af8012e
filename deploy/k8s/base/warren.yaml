# The configuration of every node; `warren help configuration` lists what else there is.
dataDir: /var/lib/warren/data
# A stop waits for running jobs. If you raise this time, raise terminationGracePeriodSeconds as much.
stopTimeoutMs: 30000
listen:
  host: 0.0.0.0
# Who forms the cluster: once, when all of them are there and empty.
peers:
  - { name: warren-0, address: "warren-0.warren-nodes:25672" }
  - { name: warren-1, address: "warren-1.warren-nodes:25672" }
  - { name: warren-2, address: "warren-2.warren-nodes:25672" }
