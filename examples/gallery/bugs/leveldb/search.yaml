# A synced write must survive a power failure, on any file system.
# LevelDB 1.23 relies on more than POSIX promises.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs leveldb-195
title: LevelDB on the strict disk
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
chaos: [{containers: [db], disk: strict}]
