# A read after sync() should return the last confirmed write.
# In ZooKeeper 3.8.0 it can be stale.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs zookeeper-2136
title: Reads of ZooKeeper after sync()
compose: ./compose.yaml
nodes: 1
data: {n1: /data, n2: /data, n3: /data}
traffic: [{system: zookeeper, model: register, consistency: sync, from: [n1, n2, n3], keys: 1}]
chaos: [{containers: [n1, n2, n3], without: [power-failure, crash-point]}]
