title: Every second request fails
issue: moby#28836
sees: |
  Two containers shared an alias, and one of them was removed. On one host, every second connection to the alias still
  fails with "No route to host" or a timeout, even much later.
reproduce:
  - {on: node-1, run: docker network create -d overlay --attachable web}
  - {on: node-1, run: docker run -d --name api1 --network web --network-alias api alpine sleep infinity}
  - {on: node-3, run: docker run -d --name api3 --network web --network-alias api alpine sleep infinity}
  - {on: node-2, run: docker run -d --name probe --network web alpine sleep infinity}
  - {run: shoal chaos watch --on node-2 --for 10m}
  - {on: node-1, run: docker rm -f api1}
diagnosis:
  - {on: node-2, run: docker exec probe nslookup api, shows: "two addresses, but one of them is not in use any more"}
  - {on: node-3, run: docker exec api3 nslookup api, shows: "one address: the name server on another host is up to date"}
  - {run: shoal etcdctl get --prefix --keys-only /shoal/v1/endpoints/, shows: "The record is deleted. node-2 does not know this yet."}
  - {run: shoal chaos list, shows: "the reason: node-2 gets no watch events from etcd. It still renews its lease, so it counts as alive."}
cause: |
  One host missed the update that removed an endpoint. Its name server still answers with the old data.
remedy: |
  Let the host receive updates again (`shoal chaos heal`). If a name has several addresses, clients should try
  the next one when a connection fails.
fix:
  - {run: shoal chaos heal && sleep 2}
  - {on: node-2, run: docker exec probe nslookup api, shows: "one address"}
fixed:
  drop: [lost-updates]
fails: probe resolves api to
---
title: Every second request fails
networks:
  web: {}
containers:
  api1: {on: node-1, network: web, aliases: [api]}
  api3: {on: node-3, network: web, aliases: [api]}
  probe: {on: node-2, network: web}
timeline:
  - {at: 1s, do: watch-stalled, on: [node-2], for: 12s, id: lost-updates}
  - {at: 2s, do: remove, container: api1}
  - {at: 4s, do: expect, from: probe, resolves: api, addresses: [api3], within: 5s}
