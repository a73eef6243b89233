# A read through the stream's leader should return the last confirmed write.
# In NATS 2.10 it can be stale.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs nats-7146
title: Reads of JetStream through the leader
compose: ./compose.yaml
nodes: 1
data: {n1: /data, n2: /data, n3: /data}
traffic:
  - {system: nats, model: register, from: [n1, n2, n3]}
chaos: [{containers: [n1, n2, n3]}]
