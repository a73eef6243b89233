# A control: LMDB is durable with its defaults, so every seed must pass.
# A failure here is a false alarm of Shoal, until it is shown on a real disk.
# This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs lmdb
title: LMDB
compose: ./compose.yaml
nodes: 1
data: {db: /data}
traffic:
  - from: db
    model: set
    client: [python3, -S, /app/client.py]
    add: "add {value}"
    read: read
    clients: 1
    every: 200ms
    settle: 5s
chaos: [{containers: [db]}]
