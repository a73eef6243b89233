title: Nodes die, freeze, and hear nothing
about: Every way in which a node can be away, one after the other, while the others go on.
nodes: 3
networks:
  web: {}
containers:
  web1: {on: node-1, network: web, restart: always}
  web2: {on: node-2, network: web, restart: always}
  web3: {on: node-3, network: web, restart: always}
traffic:
  - {from: web1, to: web3, every: 800ms}
  - {from: web3, to: web1, every: 900ms}
timeline:
  - {at: 1s, do: watch-stalled, on: [node-2], for: 6s}
  - {at: 1100ms, do: run, name: late1, container: {on: node-1, network: web}}
  - {at: 1200ms, do: run, name: late2, container: {on: node-2, network: web}, fails: "its watch is"}
  - {at: 8s, do: partition, on: [node-1], peers: [node-3], for: 3s}
  - {at: 8500ms, do: expect, from: web1, to: web3, reachable: false}
  - {at: 11500ms, do: delay, on: [node-1], delay: 20ms, jitter: 10ms, for: 2s}
  - {at: 12s, do: kill, node: node-3}
  - {at: 13s, do: remove, container: late1}
  - {at: 13s, do: run, name: more1, container: {on: node-1, network: web}}
  - {at: 13s, do: run, name: more2, container: {on: node-2, network: web}}
  - {at: 17s, do: start, node: node-3}
  - {at: 19s, do: pause, node: node-2, for: 5s}
  - {at: 20s, do: run, name: more3, container: {on: node-3, network: web}}
  - {at: 21s, do: remove, container: more1}
  - {at: 26s, do: store-unavailable, on: [node-1], for: 5s}
  - {at: 27s, do: remove, container: more3}
  - {at: 28s, do: run, name: more4, container: {on: node-2, network: web}}
  - {at: 28s, do: stop, container: web1}  # after the other changes, because it takes ten seconds
  - {at: 35s, do: kill, node: node-2}
  - {at: 44s, do: expect, from: web3, resolves: web2, addresses: []}
