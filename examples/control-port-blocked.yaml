# A firewall blocks TCP port 2377 between node-1 and node-3, so the two hosts cannot call each other.
# (Compare with data-port-blocked.yaml and store-blocked.yaml.)
#
# What you can learn: Containers do not notice it, and neither does anything that uses etcd. Only `shoal
# status` shows that the two hosts do not see each other. A broken control plane does not have to break what
# is already running. The two keep each other's containers, because node-2 still reaches both.
title: The control port is blocked
nodes: 3
networks:
  app: {driver: overlay}
containers:
  web:   {on: node-1, network: app, image: nginx}
  probe: {on: node-3, network: app}
timeline:
  - {at: 2s, do: partition, groups: [[node-1], [node-3]], planes: [control], for: 15s}
  - {at: 3s, do: expect, from: probe, fetches: web}
  - {at: 5s, do: run, name: late, container: {on: node-1, network: app}}
  - {at: 6s, do: expect, from: probe, to: late, reachable: true, within: 1s}
  - {at: 10s, do: expect, converged: true}
  - {at: 10s, do: expect, no_drops: [underlay_fault]}
