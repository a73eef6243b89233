# The guide "Bring your assignment" in Shoal's manual explains this lab.
title: A replicated store
aim: stay causally consistent in a partition
submission: {dockerfile: Dockerfile, tag: store}
images: [python:built-in]           # "FROM python" is Shoal's Python. For a course, list real images
tests:                              # your own script, unchanged
  command: python -m unittest test_store
  points: {test_one_replica: 1, test_replication: 2}
hints:
  - Which writes must a replica have before it may answer this client?
  - Count the writes of each replica in a vector clock, and use that as the token.
  - Send your whole state to the others regularly, and order the writes of a key by the sum of their clocks.
cluster:                            # each try below starts these containers anew
  nodes: 1
  networks:
    inner: {driver: bridge}
  containers:
    r1: {on: node-1, image: store, network: inner, environment: {NAME: r1, PEERS: "r2,r3"}}
    r2: {on: node-1, image: store, network: inner, environment: {NAME: r2, PEERS: "r1,r3"}}
    r3: {on: node-1, image: store, network: inner, environment: {NAME: r3, PEERS: "r1,r2"}}
checks:
  - name: Consistent in partitions
    points: 4
    needs: [test_one_replica]
    conditions:
      - why: No client may see a value older than one that it knows of, and the replicas must agree in the end.
        traffic:
          - system: http
            model: causal
            from: [r1, r2, r3]
            port: 8090
            write: {put: "/kvs/{key}", json: {value: "{value}"}, failed: 503}
            read: {get: "/kvs/{key}", value: $.value, absent: 404}
            carry: token
            every: 200ms
            settle: 10s
        chaos: [{containers: [r1, r2, r3], do: [partition, delay]}]
        for: 8s
        tries: 3
