# Each server must start again after a crash.
# In Consul 1.7.3, a server can stay down.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs consul-3489
title: Three servers of Consul
compose: ./compose.yaml
nodes: 1
data: {n1: /data, n2: /data, n3: /data}
traffic:
  - {system: consul, model: register, from: [n1, n2, n3]}
chaos: [{containers: [n1, n2, n3]}]
