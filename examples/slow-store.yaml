# etcd answers, but each request and each answer takes 600 ms longer.
#
# What you can learn: Nothing is broken, but every change is slow: `docker run` takes seconds instead of
# milliseconds. Things that do not need etcd are as fast as before, such as packets and names. Hosts keep
# their leases, because they still renew them in time.
title: A slow store
nodes: 3
networks:
  app: {driver: overlay}
containers:
  web:   {on: node-1, network: app, image: nginx}
  probe: {on: node-3, network: app}
traffic:
  - {from: probe, to: web, every: 1s}
timeline:
  - {at: 2s, do: store-slow, delay: 600ms, for: 15s}
  - {at: 4s, do: expect, from: probe, fetches: web}
  - {at: 6s, do: run, name: late, container: {on: node-2, network: app}}
  - {at: 10s, do: expect, from: probe, to: late, reachable: true, within: 3s}
  - {at: 17s, do: expect, converged: true, within: 3s}
