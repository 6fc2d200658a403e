# "quorate config print" lists all settings. As it is, this file runs a single node on loopback,
# which every user of this machine can read and write.
data: /var/lib/quorate

# For a cluster, fill these in BEFORE the first start: a node that starts without "join" founds a
# cluster of its own. "trust" is this node's directory from "quorate trust create", owned by quorate.
#name: n1
#trust: /etc/quorate/trust
#api: 0.0.0.0:7400
#gossip: 0.0.0.0:7401
#peer: 0.0.0.0:7402
#join: [10.0.0.1:7401, 10.0.0.2:7401, 10.0.0.3:7401]
#bootstrap-expect: 3
