# JetStream syncs only every two minutes, so the recipe leaves out power failures.
# NATS 2.10.27 can lose a whole stream all the same.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs nats-7388,nats-7678
title: One server of JetStream, with encryption at rest
compose: ./compose.yaml
nodes: 1
data: {db: /data}
traffic: [{system: nats, model: set, from: db, clients: 1, settle: 5s, recovery: 15s}]
chaos:
  - containers: [db]
    without: [power-failure]
    command: [python3, -S, /app/admin.py, update]    # as an administrator does now and then
