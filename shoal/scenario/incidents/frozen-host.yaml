title: A name disappears, but its container still runs
issue: moby#53141
sees: |
  For some seconds, a name does not resolve (NXDOMAIN). Clients that do not retry fail. But the container has been
  running all the time, and its host has not restarted.
reproduce:
  - {on: node-1, run: docker network create -d overlay --attachable web}
  - {on: node-1, run: docker run -d --name probe --network web alpine sleep infinity}
  - {on: node-2, run: docker run -d --name web2 --network web alpine sleep infinity}
  - {run: "shoal pause node-2 && sleep 5"}
diagnosis:
  - {on: node-1, run: docker exec probe nslookup web2, fails: true, shows: "NXDOMAIN: the name server answers, but does not know the name."}
  - {run: shoal status, shows: "node-2 does not answer, and is not a member of the swarm any more."}
  - {run: shoal resume node-2}
  - {on: node-2, run: docker ps, shows: "web2 has been running since before its name disappeared."}
  - {run: shoal logs node-2, shows: "member.lapsed: node-2 was silent for longer than its lease, and joined again."}
cause: |
  The host was frozen for longer than its lease. This happens, for example, during a snapshot of its virtual machine,
  or when it has too little memory. The other hosts must assume that it is dead. They remove its DNS and FDB entries
  at once, and add them again when the host is back.
remedy: |
  Use a longer lease: `shoal up --lease 15`. The disadvantage: when a host is really dead, the others notice it later,
  too. Clients should retry after NXDOMAIN.
fix:
  - {on: node-1, run: docker exec probe nslookup web2, shows: "the address, because node-2 has joined again"}
fixed:
  set: {settings: {lease_s: "15"}}
fails: probe cannot resolve web2
---
title: A name disappears, but its container still runs
nodes: 2
networks:
  web: {}
containers:
  probe: {on: node-1, network: web}
  web2: {on: node-2, network: web}
timeline:
  - {at: 1s, do: pause, node: node-2, for: 8s}
  - {at: 7s, do: expect, from: probe, resolves: web2}
