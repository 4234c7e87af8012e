# /etc/warren/warren.yaml: one node, for clients of this machine. `warren help configuration` lists all settings.
# The unit can write only to /var/lib/warren; for another place, see "Another data directory" in docs/operate/install.md.
dataDir: /var/lib/warren/data

# Three nodes, for clients of other machines, too. nodeName and listen.host differ; the rest is the same on all machines.
# nodeName: warren-0
# listen: { host: 10.0.0.1 }
# peers:
#   - { name: warren-0, address: "10.0.0.1:25672" }
#   - { name: warren-1, address: "10.0.0.2:25672" }
#   - { name: warren-2, address: "10.0.0.3:25672" }
# defaultUser: admin
