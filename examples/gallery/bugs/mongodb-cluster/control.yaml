# This cluster should keep its confirmed writes. With W=1, it is known to lose some.
# The search is a control for the ready client, which must tell the two apart.
# This gets the build for the variable BUILD, and searches it in both forms:
#     .venv/bin/python -m tests.tools.real_bugs mongodb-right,mongodb-wrong
title: A replica set of MongoDB
compose: ./compose.yaml
nodes: 1
data: {n1: /data, n2: /data, n3: /data}
setup: [{containers: [n1], command: [python3, -S, /app/initiate.py], within: 2m}]
traffic:
  - {system: mongodb, model: set, consistency: default, from: [n1, n2, n3]}
  - {system: mongodb, model: cas-register, from: [n1, n2, n3]}
chaos: [{containers: [n1, n2, n3]}]
