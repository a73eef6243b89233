title: Ping works, but large answers hang
issue: libnetwork#2661
sees: |
  Containers on two hosts can ping each other and exchange short messages. Everything large hangs: a database dump, a
  large page, a TLS handshake with many certificates. There is no error message.
reproduce:
  - {on: node-1, run: docker network create -d overlay --attachable web}
  - {on: node-2, run: docker run -d --name store --network web alpine sleep infinity}
  - {on: node-1, run: docker run -d --name probe --network web alpine sleep infinity}
  - {run: shoal chaos mtu 1400 --for 10m}
diagnosis:
  - {on: node-1, run: docker exec probe ping -c 1 store, shows: "Short packets arrive."}
  - {on: node-1, run: docker exec probe ping -c 1 -W 1 -s 1400 store, fails: true, shows: "Long packets do not."}
  - {on: node-1, run: docker exec probe ping -c 1 -s 1300 store, shows: "Try other sizes to find the limit: packets of up to 1350 bytes, with their headers, arrive."}
  - {on: node-1, run: docker exec probe ip link show eth0, shows: "The container uses an MTU of 1450."}
  - {run: shoal drops, shows: "underlay_fault: packets that are too long for the path are dropped, and the sender gets no error."}
cause: |
  The path MTU between the hosts is 1400 bytes. This is typical for a VPN or for the network of a
  cloud. The packets of the containers have up to 1450 bytes, and VXLAN adds 50 bytes to each. No ICMP message tells
  the sender that its packets are too long.
remedy: |
  Create the network with the MTU of the path: `docker network create -d overlay --opt
  com.docker.network.driver.mtu=1400 web`. The engine subtracts the 50 bytes itself.
fix:
  - {on: node-2, run: docker rm -f store}
  - {on: node-1, run: docker rm -f probe && docker network rm web}
  - {on: node-1, run: docker network create -d overlay --attachable --opt com.docker.network.driver.mtu=1400 web}
  - {on: node-2, run: docker run -d --name store --network web alpine sleep infinity}
  - {on: node-1, run: docker run -d --name probe --network web alpine sleep infinity}
  - {on: node-1, run: docker exec probe ping -c 1 -s 1400 store, shows: "an answer. The packet has two fragments in each direction."}
fixed:
  set: {networks: {web: {options: {com.docker.network.driver.mtu: "1400"}}}}
fails: "-s 1400 store: exit code 1"
---
title: Ping works, but large answers hang
nodes: 2
networks:
  web: {}
containers:
  probe: {on: node-1, network: web}
  store: {on: node-2, network: web}
timeline:
  - {at: 1s, do: mtu, mtu: 1400, for: 5s, id: narrow-path}
  - {at: 2s, do: expect, from: probe, to: store, reachable: true}
  - {at: 3s, do: exec, container: probe, command: [ping, -c, "1", -W, "1", -s, "1400", store]}
