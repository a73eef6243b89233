title: Containers and networks come and go
about: |
  Two overlays, one of them so small that addresses are used again soon, bridges on one host, and ports.
  Nothing fails on its own here.
nodes: 3
networks:
  web: {subnet: 10.0.7.0/28}
  app: {}
  blue: {driver: bridge, on: [node-1], subnet: 10.60.1.0/24}
  red: {driver: bridge, on: [node-1], subnet: 10.60.2.0/24}
containers:
  web1: {on: node-1, network: web}
  web2: {on: node-2, network: web}
  app1: {on: node-1, network: app, aliases: [front]}
  app3: {on: node-3, network: app, aliases: [front]}
  both: {on: node-3, networks: [app, web]}
  blue1: {on: node-1, network: blue}
  red1: {on: node-1, network: red, address: 10.60.2.9}
  site: {on: node-2, image: nginx, publish: ["8080:80"]}
traffic:
  - {from: web1, to: web2, every: 800ms}
  - {from: app1, to: app3, every: 900ms}
  - {from: blue1, to: 10.60.2.9, every: 1s, timeout: 500ms}
  - {from: both, to: front, kind: resolve, every: 1s}
timeline:
  - {at: 1s, do: run, name: web3, container: {on: node-3, network: web}}
  - {at: 1s, do: run, name: web4, container: {on: node-2, network: web}}
  - {at: 1s, do: run, name: web5, container: {on: node-1, network: web}}
  - {at: 1200ms, do: remove, container: web3}
  - {at: 1200ms, do: remove, container: web4}
  - {at: 2s, do: create-network, on: node-1, name: new1}
  - {at: 2s, do: create-network, on: node-2, name: new2}
  - {at: 2s, do: create-network, on: node-3, name: new3}
  - {at: 3s, do: run, name: new1a, container: {on: node-1, network: new1}}
  - {at: 3s, do: run, name: new2a, container: {on: node-2, network: new2}}
  - {at: 3500ms, do: disconnect, container: both, network: app}
  - {at: 4s, do: remove, container: site}
  - {at: 4s, do: remove, container: new1a}
  - {at: 4500ms, do: remove-network, on: node-1, name: new1}
  - {at: 5s, do: run, name: again1, container: {on: node-1, network: web}}
  - {at: 5s, do: run, name: again2, container: {on: node-2, network: web}}
  - {at: 5100ms, do: remove, container: again1}
  - {at: 5200ms, do: run, name: again3, container: {on: node-3, network: web}}
  - {at: 5300ms, do: remove, container: again2}
  - {at: 5400ms, do: run, name: again4, container: {on: node-1, network: web}}
  - {at: 5500ms, do: run, name: again5, container: {on: node-2, network: web}}
  - {at: 5600ms, do: remove, container: again3}
  - {at: 5700ms, do: run, name: again6, container: {on: node-3, network: web}}
  - {at: 5800ms, do: run, name: again7, container: {on: node-1, network: web}}
  - {at: 5900ms, do: run, name: again8, container: {on: node-2, network: web}}
  - {at: 6s, do: stop, container: app3}
  - {at: 13s, do: expect, from: again4, to: again8, reachable: true, within: 2s}
  - {at: 14s, do: expect, from: blue1, to: 10.60.2.9, reachable: false}
