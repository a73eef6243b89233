title: Two containers have the same address on the LAN
issue: moby#21735
sees: |
  Two hosts have a macvlan network each. Everything works until the first container starts on the second host. From
  then on, connections reach sometimes one container and sometimes the other.
reproduce:
  - {on: node-1, run: docker network create -d macvlan --subnet 192.168.70.0/24 -o parent=eth0 lan}
  - {on: node-2, run: docker network create -d macvlan --subnet 192.168.70.0/24 -o parent=eth0 lan}
  - {on: node-1, run: docker run -d --name one --network lan alpine sleep infinity}
  - {on: node-2, run: docker run -d --name two --network lan alpine sleep infinity}
diagnosis:
  - {on: node-1, run: docker exec one ip addr show eth0, shows: "an IP address ..."}
  - {on: node-2, run: docker exec two ip addr show eth0, shows: "... and the same IP address again, with another MAC address"}
  - {on: node-1, run: docker network inspect lan, shows: "The network belongs to this host only. Other hosts do not know which addresses are in use."}
cause: |
  A macvlan network is local to its host. Each host allocates addresses from the start of the same subnet. On an
  overlay network, the hosts share a list of used addresses. On the LAN, there is no such list.
remedy: |
  Give each host its own part of the subnet: `--ip-range 192.168.70.32/28` on one host, `--ip-range 192.168.70.64/28`
  on the next. The DHCP server of the LAN must not assign these addresses.
fix:
  - {on: node-1, run: docker rm -f one && docker network rm lan}
  - {on: node-2, run: docker rm -f two && docker network rm lan}
  - {on: node-1, run: docker network create -d macvlan --subnet 192.168.70.0/24 --ip-range 192.168.70.32/28 -o parent=eth0 lan}
  - {on: node-2, run: docker network create -d macvlan --subnet 192.168.70.0/24 --ip-range 192.168.70.64/28 -o parent=eth0 lan}
  - {on: node-2, run: docker run -d --name two --network lan alpine sleep infinity}
  - {on: node-1, run: docker run -d --name one --network lan alpine sleep infinity}
  - {on: node-1, run: docker exec one ping -c 1 192.168.70.65, shows: "an answer: the two containers now have different addresses"}
fixed:
  set:
    networks:
      lan1: {range: 192.168.70.32/28}
      lan2: {range: 192.168.70.64/28}
fails: given-once is broken
---
title: Two containers have the same address on the LAN
nodes: 2
networks:
  lan1: {driver: macvlan, subnet: 192.168.70.0/24, options: {parent: eth0}, on: [node-1]}
  lan2: {driver: macvlan, subnet: 192.168.70.0/24, options: {parent: eth0}, on: [node-2]}
containers:
  one: {on: node-1, network: lan1}
  two: {on: node-2, network: lan2}
timeline:
  - {at: 2s, do: exec, container: one, command: [ping, -c, "1", 192.168.70.65], prints: "1 packets received"}
