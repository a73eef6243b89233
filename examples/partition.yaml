# Three hosts. For twenty seconds, node-3 cannot exchange packets with the other two.
#
# What you can learn: Only the data plane is cut (VXLAN, UDP port 4789). The hosts still reach etcd and call
# each other. So names still resolve, but connections time out. When the partition ends, everything works
# again at once. No host has removed anything, because hosts probe each other on the control plane.
title: A partition and its end
nodes: 3
networks:
  app: {driver: overlay}
containers:
  web:   {on: node-1, network: app, image: nginx}
  near:  {on: node-2, network: app}
  probe: {on: node-3, network: app}
traffic:
  - {from: probe, to: web, every: 1s}
  - {from: near, to: web, every: 1s}
timeline:
  - {at: 2s, do: expect, from: probe, to: web, reachable: true}
  - at: 5s
    do: partition
    groups: [[node-1, node-2], [node-3]]
    planes: [data]
    for: 20s
  - {at: 7s, do: expect, from: probe, to: web, reachable: false}
  - {at: 7s, do: expect, from: near, to: web, reachable: true}
  - {at: 7s, do: expect, from: probe, resolves: web, addresses: [web]}
  - {at: 7s, do: expect, drops: [underlay_fault]}
  - {at: 25s, do: expect, from: probe, fetches: web, within: 2s}
