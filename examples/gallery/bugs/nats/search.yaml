# JetStream syncs only every two minutes, so the recipe leaves out power failures.
# NATS 2.10.27 can lose a whole stream all the same.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     make explore BUGS=nats-7388,nats-7678
title: One server of JetStream, with encryption at rest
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
chaos:
  - containers: [db]
    without: [power-failure]
    command: [python3, -S, /app/client.py, configure]    # as an administrator does now and then
