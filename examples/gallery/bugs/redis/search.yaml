# A client counts a write as stored once SAVE has returned.
# Redis 7.0.0 loses such writes.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     make explore BUGS=redis-10737
title: Redis with a SAVE after each write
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
