# A server must start again after each crash, with all its nodes.
# ZooKeeper 3.8.0 can stay down.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs zookeeper-2332
title: One server of ZooKeeper
compose: ./compose.yaml
nodes: 1
data: {db: /data}
traffic: [{system: zookeeper, model: set, from: db, clients: 1, settle: 5s, recovery: 15s}]
chaos: [{containers: [db]}]
