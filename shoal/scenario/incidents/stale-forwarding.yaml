title: One host cannot reach one address
issue: moby#35401
sees: |
  A container moved to another host and kept its IP address. One host cannot reach it, but all others can. On every
  host, its name resolves to the correct address.
reproduce:
  - {on: node-1, run: docker network create -d overlay --attachable --subnet 10.0.9.0/24 web}
  - {on: node-1, run: docker run -d --name api --network web --ip 10.0.9.9 alpine sleep infinity}
  - {on: node-2, run: docker run -d --name near --network web alpine sleep infinity}
  - {on: node-3, run: docker run -d --name far --network web alpine sleep infinity}
  - {run: shoal chaos watch --on node-3 --for 10m}
  - {on: node-1, run: docker rm -f api}
  - {on: node-2, run: docker run -d --name api --network web --ip 10.0.9.9 alpine sleep infinity}
diagnosis:
  - {on: node-3, run: docker exec far ping -c 1 -W 1 10.0.9.9, fails: true, shows: "no answer"}
  - {on: node-2, run: docker exec near ping -c 1 10.0.9.9, shows: "an answer, so the container works"}
  - {on: node-3, run: docker exec far ip neigh, shows: "The MAC address is correct. On an overlay network, it is computed from the IP address, so it did not change."}
  - {run: shoal tables node-3 web, shows: "The table says that 02:42:0a:00:09:09 is behind node-1. This is wrong."}
  - {run: shoal tables node-1, shows: "node-1 has no container on this network any more."}
  - {run: shoal drops node-1, shows: "unknown_vni: the packets from node-3 arrive at the wrong host."}
  - {run: shoal chaos list, shows: "the reason: node-3 gets no watch events from etcd. It still renews its lease, so it counts as alive."}
cause: |
  node-3 missed the update that moved the endpoint from one host to another. IP address and MAC address are still
  the same. Only one entry of the forwarding database (FDB) is wrong: it maps the MAC address to the old host.
remedy: |
  Let the host receive updates again (`shoal chaos heal`). Then it corrects its table at once. With a Docker
  engine, restart the daemon on the host that has the stale entry. (Engines spread these updates by gossip.)
fix:
  - {run: shoal chaos heal && sleep 2}
  - {on: node-3, run: docker exec far ping -c 1 10.0.9.9, shows: "an answer"}
fixed:
  drop: [lost-updates]
fails: far pinged api
---
title: One host cannot reach one address
networks:
  web: {subnet: 10.0.9.0/24}
containers:
  api: {on: node-1, network: web, address: 10.0.9.9}
  near: {on: node-2, network: web}
  far: {on: node-3, network: web}
timeline:
  - {at: 1s, do: watch-stalled, on: [node-3], for: 12s, id: lost-updates}
  - {at: 2s, do: remove, container: api}
  - {at: 3s, do: run, name: api, container: {on: node-2, network: web, address: 10.0.9.9}}
  - {at: 5s, do: expect, from: near, to: api, reachable: true}
  - {at: 6s, do: expect, from: far, to: api, reachable: true, within: 5s}
