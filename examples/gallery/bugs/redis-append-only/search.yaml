# A server that syncs each write should start again after each crash.
# Redis can stay down.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs redis-5177
title: Redis with an append-only file
compose: ./compose.yaml
nodes: 1
data: {db: /data}
traffic:
  - {system: redis, model: set, from: [db]}
chaos: [{containers: [db]}]
