# Each call of incr() must count at most once. The server is the redis-server of your machine.
# With redis-py 6.4.0, a call can count twice.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs redis-py-3554
title: A counter behind redis-py
compose: ./compose.yaml
nodes: 1
setup: [{containers: [app], command: [python3, -S, /app/client.py, read]}]
traffic:
  - from: app
    model: counter
    client: [python3, -S, /app/client.py]
    add: {command: add, ok: ^OK$}
    read: read
    every: 200ms
chaos: [{containers: [db], without: [kill, restart]}]
