# A cluster of one member must keep what it has confirmed.
# etcd 3.5.1 does not.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs etcd-14370
title: One member of etcd
compose: ./compose.yaml
nodes: 1
data: {db: /data}
traffic: [{system: etcd, model: set, from: db, settle: 5s, recovery: 15s}]
chaos: [{containers: [db]}]
