# For twenty seconds, the clock of node-2 runs four times too slowly, and the clock of node-3 is one hour
# ahead. `planes: [clock]` says that the hosts' own clocks are meant: real programs keep that of your machine.
#
# What you can learn: An hour ahead does no harm, because hosts only measure durations. A slow clock does
# harm. node-2 renews its lease of three seconds once a second, but its second takes four real seconds. So the
# others think that node-2 is dead. It joins again, and the same happens again. If a host comes and goes,
# check its clock.
title: Wrong clocks
nodes: 3
networks:
  app: {driver: overlay}
containers:
  web:   {on: node-2, network: app, image: nginx}
  ahead: {on: node-3, network: app}
  probe: {on: node-1, network: app}
traffic:
  - {from: probe, to: web, every: 1s}
  - {from: probe, to: ahead, every: 1s}
timeline:
  - {at: 2s, do: clock-skew, on: [node-2], planes: [clock], rate: 0.25, for: 20s}
  - {at: 2s, do: clock-skew, on: [node-3], planes: [clock], offset: 1h, for: 20s}
  - {at: 4s, do: expect, from: probe, resolves: web, addresses: [], within: 10s}
  - {at: 15s, do: expect, from: probe, to: ahead, reachable: true}
  - {at: 22s, do: expect, from: probe, to: web, reachable: true, within: 10s}
