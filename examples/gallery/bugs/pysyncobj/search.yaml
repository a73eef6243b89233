# Three members replicate a set with Raft, and keep a journal.
# pysyncobj 0.3.17 loses confirmed values.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs pysyncobj-84
title: A set that pysyncobj replicates
compose: ./compose.yaml
nodes: 1
data: {n1: /data, n2: /data, n3: /data}
setup: [{containers: [n1, n2, n3], command: [python3, -S, /app/client.py, read]}]
traffic:
  - from: [n1, n2, n3]
    model: set
    client: [python3, -S, /app/client.py]
    add: {command: "add {value}", ok: ^OK$}
    read: read
    clients: 1
    every: 300ms
    settle: 8s
    recovery: 15s
chaos: [{containers: [n1, n2, n3]}]
