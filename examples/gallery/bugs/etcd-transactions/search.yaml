# Clients send transactions over the network, with a timeout. Nothing kills the server.
# etcd 3.5.1 panics.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs etcd-14110
title: Transactions on one member of etcd
compose: ./compose.yaml
nodes: 1
traffic: [{system: etcd, model: cas-register, consistency: serializable, from: app, to: db, timeout: 1s}]
chaos: [{containers: [db], without: [kill, restart]}]
