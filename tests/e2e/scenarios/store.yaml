title: Without the store traffic flows, and nothing can be changed
nodes: 3
networks:
  play-app: {}
containers:
  play-web: {on: node-1, network: play-app}
  play-client: {on: node-2, network: play-app}
timeline:
  - {at: 0s, do: expect, from: play-client, to: play-web, reachable: true, within: 5s}
  - {at: 100ms, do: store-unavailable, for: 1500ms}
  - {at: 200ms, do: expect, from: play-client, to: play-web, reachable: true}
  - {at: 200ms, do: create-network, on: node-1, name: play-late, fails: swarm}
  - {at: 1700ms, do: pause, node: node-2, for: 500ms}
  - {at: 2300ms, do: expect, converged: true, within: 15s}
  - {at: 2300ms, do: create-network, on: node-2, name: play-late}
