# A client counts a write as stored once SAVE has returned.
# Redis 7.0.0 loses such writes.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs redis-10737
title: Redis with a SAVE after each write
compose: ./compose.yaml
nodes: 1
data: {db: /data}
traffic: [{system: redis, model: set, consistency: save, from: db, clients: 1, settle: 5s, recovery: 15s}]
chaos: [{containers: [db]}]
