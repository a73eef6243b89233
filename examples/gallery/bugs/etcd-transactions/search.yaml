# Clients send transactions over the network, with a timeout. Nothing kills the server.
# etcd 3.5.1 panics.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     make explore BUGS=etcd-14110
title: Transactions on one member of etcd
compose: ./compose.yaml
nodes: 1
setup: [{containers: [app], command: [python3, -S, /app/client.py, read]}]
traffic:
  - from: app
    model: register
    client: [python3, -S, /app/client.py]
    write: {command: "write {value}", ok: ^OK$}
    read: read
    every: 200ms
chaos: [{containers: [db], without: [kill, restart]}]
