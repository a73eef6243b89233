# Nearly every kind of fault in one minute: for the proof that a seed decides everything.
title: A rich minute
nodes: 4
networks:
  app:   {driver: overlay}
  other: {driver: overlay}
  local: {driver: bridge, on: [node-1, node-2]}
containers:
  web:    {on: node-1, networks: [app, local], image: nginx, restart: always, publish: ["8080:80"]}
  second: {on: node-2, network: app, image: nginx, restart: always, aliases: [web]}
  probe:  {on: node-3, networks: [app, other]}
  far:    {on: node-4, network: other, restart: always}
traffic:
  - {from: probe, to: web, every: 700ms}
  - {from: probe, to: web, every: 1500ms, kind: fetch}
  - {from: probe, to: far, every: 900ms, kind: resolve}
timeline:
  - {at: 2s, do: loss, planes: [data], rate: 0.1, burst: 3, for: 8s}
  - {at: 2s, do: delay, planes: [data, control], delay: 15ms, jitter: 5ms, for: 8s}
  - {at: 3s, do: duplicate, rate: 0.1, for: 7s}
  - {at: 3s, do: corrupt, planes: [data], rate: 0.05, for: 7s}
  - {at: 3s, do: reorder, rate: 0.1, for: 7s}
  - {at: 4s, do: bandwidth, bits_per_second: 2000000, for: 6s}
  - {at: 5s, do: run, name: late, container: {on: node-4, network: app}}
  - {at: 8s, do: connect, container: late, network: other}
  - {at: 12s, do: partition, groups: [[node-1, node-2], [node-3, node-4]], flap: 1s, for: 6s}
  - {at: 19s, do: kill, node: node-2}
  - {at: 20s, do: pause, node: node-4, for: 5s}
  - {at: 22s, do: watch-stalled, on: [node-3], for: 4s}
  - {at: 27s, do: start, node: node-2}
  - {at: 30s, do: store-unavailable, on: [node-1], for: 5s}
  - {at: 31s, do: store-slow, on: [node-2], delay: 200ms, for: 5s}
  - {at: 31s, do: clock-skew, on: [node-3], rate: 0.3, offset: 2m, for: 9s}
  - {at: 32s, do: name-server-silent, on: [node-3], for: 3s}
  - {at: 36s, do: exec, container: late, command: [ip, addr]}
  - {at: 40s, do: restart, node: node-1}
  - {at: 44s, do: mtu, mtu: 1400, for: 4s}
  - {at: 45s, do: disconnect, container: late, network: app}
  - {at: 50s, do: remove, container: late}
  - {at: 55s, do: expect, converged: true, within: 10s}
