title: The next container does not start
issue: moby#37338
sees: |
  For months, everything works. Then one more container of the same kind does not start, on any host. A swarm service
  stays at 5/6 replicas, and its last task stays in the state New.
reproduce:
  - {on: node-1, run: docker network create -d overlay --attachable --subnet 10.0.9.0/29 web}
  - {on: node-1, run: "for n in 1 2 3 4 5; do docker run -d --name web$n --network web alpine sleep infinity; done"}
diagnosis:
  - {on: node-2, run: docker run -d --name web6 --network web alpine sleep infinity, fails: true, shows: "no available IPv4 addresses on this network's address pools"}
  - {on: node-1, run: docker network inspect web, shows: "The subnet is a /29 with eight addresses. Three are reserved (network, broadcast, gateway), and five are in use."}
  - {run: shoal etcdctl get --prefix /shoal/v1/addresses/, shows: "all addresses that are in use, and the endpoint of each. Do you still need all of them?"}
cause: |
  The subnet is too small. A larger one, such as a /24, can also become full. This happens sooner if each update
  starts the new containers before it removes the old ones.
remedy: |
  You cannot change the subnet of a network. Create a network with a larger subnet (`--subnet 10.0.16.0/20`), connect
  the containers to it, and remove the old network.
fix:
  - {on: node-1, run: docker network create -d overlay --attachable --subnet 10.0.16.0/20 wide}
  - {on: node-2, run: docker run -d --name web7 --network wide alpine sleep infinity}
  - {on: node-1, run: docker network connect wide web1}
  - {on: node-1, run: docker exec web1 ping -c 1 web7, shows: "an answer"}
fixed:
  set: {networks: {web: {subnet: 10.0.16.0/20}}}
fails: no available IPv4 addresses
---
title: The next container does not start
nodes: 2
networks:
  web: {subnet: 10.0.9.0/29}
containers:
  web1: {on: node-1, network: web}
  web2: {on: node-2, network: web}
  web3: {on: node-1, network: web}
  web4: {on: node-2, network: web}
  web5: {on: node-1, network: web}
timeline:
  - {at: 1s, do: run, name: web6, container: {on: node-2, network: web}}
  - {at: 2s, do: expect, from: web1, to: web5, reachable: true}
