# All members must have the same keys after their crashes.
# In etcd 3.5.1 they can differ, but that is rare.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs etcd-13766
title: Three members of etcd
compose: ./compose.yaml
nodes: 1
data: {n1: /data, n2: /data, n3: /data}
traffic: [{system: etcd, model: set, from: [n1, n2, n3], settle: 8s, recovery: 15s}]
chaos: [{containers: [n1, n2, n3]}]
