# Each member must start again after a crash.
# In ZooKeeper 3.8.0, a member can stay down.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs zookeeper-snapshot
title: Three members of ZooKeeper
compose: ./compose.yaml
nodes: 1
data: {n1: /data, n2: /data, n3: /data}
traffic: [{system: zookeeper, model: set, from: [n1, n2, n3], settle: 8s, recovery: 15s}]
chaos: [{containers: [n1, n2, n3]}]
