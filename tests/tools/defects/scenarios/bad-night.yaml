title: A host is restarted while the link is bad
about: What goes wrong on an ordinary night, once each. The containers come back by themselves.
nodes: 2
networks:
  app: {}
containers:
  web: {on: node-1, network: app, image: nginx, restart: always}
  probe: {on: node-2, network: app, restart: always}
traffic:
  - {from: probe, to: web, every: 2s}
timeline:
  - {at: 2s, do: delay, planes: [data], delay: 20ms, jitter: 10ms, for: 4s}
  - {at: 8s, do: partition, groups: [[node-1], [node-2]], planes: [data], for: 3s}
  - {at: 13s, do: store-unavailable, on: [node-1], for: 2s}
  - {at: 14s, do: stop, container: web}
  - {at: 18s, do: kill, node: node-2}
  - {at: 20s, do: run, name: web2, container: {on: node-1, network: app, image: nginx}}
  - {at: 28s, do: start, node: node-2}
