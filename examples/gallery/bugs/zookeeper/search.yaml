# A server must start again after each crash, with all its nodes.
# ZooKeeper 3.8.0 can stay down.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     make explore BUGS=zookeeper-2332
title: One server of ZooKeeper
compose: ./compose.yaml
nodes: 1
data: {db: /data}
setup: [{containers: [db], command: [python3, -S, /app/client.py, read]}]
traffic:
  - from: db
    model: set
    client: [python3, -S, /app/client.py]
    add: {command: "add {value}", ok: ^OK$}
    read: read
    clients: 1
    every: 200ms
    settle: 5s
    recovery: 15s
chaos: [{containers: [db]}]
