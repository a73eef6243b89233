title: A new version is rolled out
about: What a user does on an ordinary day, one command after the other, on two hosts. Nothing fails on its own here.
nodes: 2
networks:
  app: {}
containers:
  web1: {on: node-1, network: app, image: nginx, aliases: [site]}
  probe: {on: node-2, network: app}
traffic:
  - {from: probe, to: web1, every: 2s}
lasts: 20s
timeline:
  - {at: 2s, do: run, name: web2, container: {on: node-2, network: app, image: nginx, aliases: [site]}}
  - {at: 2s, do: run, name: tests, container: {on: node-1, network: app}}
  - {at: 4s, do: expect, from: probe, resolves: site, addresses: [web1, web2]}
  - {at: 5s, do: remove, container: tests}
  - {at: 7s, do: create-network, on: node-1, name: metrics}
  - {at: 7s, do: create-network, on: node-2, name: logs}
  - {at: 9s, do: remove, container: web2}
  - {at: 9s, do: run, name: web3, container: {on: node-1, network: app, image: nginx, publish: ["8080:80"]}}
  - {at: 12s, do: remove, container: web3}
  - {at: 14s, do: remove-network, on: node-1, name: metrics}
