# Transactions at SERIALIZABLE read lists, and append to them.
# PostgreSQL 12.3 commits some that have no serial order.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs postgres-g2
title: PostgreSQL at SERIALIZABLE
compose: ./compose.yaml
nodes: 1
traffic: [{system: postgres, model: list-append, from: db}]
chaos: [{containers: [db]}]
