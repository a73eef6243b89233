# JetStream syncs only every two minutes, so the recipe leaves out power failures.
# NATS 2.9.10 can lose a whole stream all the same.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     make explore BUGS=nats-4195
title: One server of JetStream
compose: ./compose.yaml
nodes: 1
data: {db: /data}
setup: [{containers: [db], command: [python3, -S, /app/client.py, create]}]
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
chaos: [{containers: [db], without: [power-failure]}]
