# Three members replicate a set with Raft. None of them ever crashes.
# raftos 0.2.6 stops committing for ever.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs raftos-30
title: A set that raftos replicates
compose: ./compose.yaml
nodes: 1
setup: [{containers: [n1, n2, n3], command: [python3, -S, /app/client.py, read]}]
traffic:
  - from: [n1, n2, n3]
    model: set
    client: [python3, -S, /app/client.py]
    add: {command: "add {value}", ok: ^OK$, failed: ^refused$}
    read: read
    clients: 1
    every: 300ms
    settle: 8s
    recovery: 15s
chaos: [{containers: [n1, n2, n3], without: [kill, restart]}]
