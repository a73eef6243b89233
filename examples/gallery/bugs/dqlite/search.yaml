# A read should return the last confirmed write.
# In dqlite 1.11 it can be stale.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs dqlite-207
title: Are the reads of three dqlite members linearizable?
compose: ./compose.yaml
nodes: 1
data: {n1: /data, n2: /data, n3: /data}
setup: [{containers: [n1, n2, n3], command: [python3, -S, /app/client.py, ready]}]
traffic:
  - from: [n1, n2, n3]
    model: register
    client: [python3, -S, /app/client.py]
    write: {command: "write {value}", ok: ^done$, failed: ^down$}
    read: {command: read, failed: ^down$}
    clients: 1
    every: 300ms
chaos: [{containers: [n1, n2, n3]}]
