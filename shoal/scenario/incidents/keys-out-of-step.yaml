title: After a day, one host is deaf on the encrypted network
issue: libnetwork#2462
sees: |
  An encrypted overlay works for many hours. Then the containers of one host neither reach the others nor are reached.
  Nothing was changed, the host is Ready, and its ordinary overlays work.
reproduce:
  - {run: shoal down && shoal up -d --set key_rotation_s=2}
  - {on: node-1, run: docker node demote node-2}
  - {on: node-1, run: docker network create -d overlay --attachable --opt encrypted safe}
  - {on: node-1, run: docker run -d --name web --network safe alpine sleep infinity}
  - {on: node-2, run: docker run -d --name db --network safe alpine sleep infinity}
  - {run: shoal chaos watch --on node-2 --for 10m && sleep 8}
diagnosis:
  - {on: node-1, run: docker exec web ping -c 1 -W 1 db, fails: true, shows: "The name resolves, but there is no answer."}
  - {run: shoal drops node-2, shows: "esp_unknown_key: the packets arrive, sealed with a key that node-2 lacks."}
  - {run: shoal status, shows: "The revision of node-2 is behind that of the others."}
  - {run: shoal chaos list, shows: "the reason: node-2 gets no watch events from etcd, so it gets no new keys"}
cause: |
  The swarm has a ring of three keys. Hosts accept all three, and send with the middle one. Every 12 hours (here: every
  2 seconds) the leader drops the oldest key and adds a new one. A host that misses one turn notices nothing. After the
  second, each side sends with a key that the other lacks.
remedy: |
  Let the host receive updates again (`shoal chaos heal`). With a Docker engine, restart the daemon on that host.
fix:
  - {run: shoal chaos heal && sleep 2}
  - {on: node-1, run: docker exec web ping -c 1 db, shows: "an answer"}
fixed:
  drop: [lost-updates]
fails: web pinged db
---
title: After a day, one host is deaf on the encrypted network
nodes: 2
settings: {key_rotation_s: "2"}
networks:
  safe: {options: {encrypted: ""}}
containers:
  web: {on: node-1, network: safe}
  db: {on: node-2, network: safe}
timeline:
  - {at: 0s, do: update-node, node: node-2, role: worker}  # a leader without watch events turns no keys
  - {at: 1s, do: expect, from: web, to: db, reachable: true}
  - {at: 2s, do: watch-stalled, on: [node-2], for: 15s, id: lost-updates}
  - {at: 10s, do: expect, from: web, to: db, reachable: true}
