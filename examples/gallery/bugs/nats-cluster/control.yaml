# This cluster should keep its confirmed writes. With SYNC_INTERVAL=2m, it is known to lose some.
# The search is a control for the ready client, which must tell the two apart.
# This gets the build for the variable BUILD, and searches it in both forms:
#     .venv/bin/python -m tests.tools.real_bugs nats-right,nats-wrong
title: Three servers of JetStream
compose: ./compose.yaml
nodes: 1
data: {n1: /data, n2: /data, n3: /data}
traffic:
  - {system: nats, model: set, from: [n1, n2, n3]}
chaos: [{containers: [n1, n2, n3]}]
