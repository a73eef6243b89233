title: Nobody in the company reaches the service
issue: moby#24220
sees: |
  A service has a published port. It answers on its own host. From all other machines in the company's network,
  connections to this host time out. The port is open, and no firewall blocks it.
reproduce:
  - {on: node-1, run: "echo y | docker network rm ingress && sleep 2"}
  - {on: node-1, run: docker network create -d overlay --ingress --subnet 192.168.65.0/24 ingress}
  - {on: node-1, run: docker service create --name web -p 8080:80 nginx}
  - {on: node-3, run: docker run -d --name client alpine sleep infinity}
diagnosis:
  - {on: node-3, run: docker exec client timeout 2 wget -q -O - http://192.168.65.2:8080, fails: true, shows: "no answer from node-1"}
  - {on: node-3, run: docker exec client ping -c 1 192.168.65.2, shows: "node-1 itself can be reached."}
  - {on: node-1, run: "docker network inspect --format '{{(index .IPAM.Config 0).Subnet}}' ingress", shows: "The ingress network, which carries requests to published ports, has the subnet 192.168.65.0/24 ..."}
  - {on: node-1, run: "docker node inspect --format '{{.Status.Addr}}' node-1 node-3", shows: "... and the hosts have addresses from the same subnet."}
cause: |
  Requests to published ports of services go through the overlay network `ingress`, whose subnet overlaps the
  company's network. The request arrives, but the reply does not: its destination, 192.168.65.4, is routed into the
  ingress network, and never leaves it. For the same reason, such a service cannot reach servers in the company.
remedy: |
  Give the ingress network a subnet that nobody else uses. For this, remove all services with published ports, remove
  the network, and create it again. In a new swarm, `docker swarm init --default-addr-pool` avoids the problem.
fix:
  - {on: node-1, run: "docker service rm web && sleep 5"}
  - {on: node-1, run: "echo y | docker network rm ingress && sleep 2"}
  - {on: node-1, run: docker network create -d overlay --ingress --subnet 10.20.0.0/24 ingress}
  - {on: node-1, run: docker service create --name web -p 8080:80 nginx}
  - {on: node-3, run: docker exec client wget -q -O - http://192.168.65.2:8080, shows: "an answer"}
fixed:
  set: {networks: {ingress: {subnet: 10.20.0.0/24}}}
fails: "client could not read 192.168.65.2:8080"
---
title: Nobody in the company reaches the service
networks:
  ingress: {ingress: true, subnet: 192.168.65.0/24}
containers:
  client: {on: node-3}
services:
  web: {image: nginx, publish: ["8080:80"]}
timeline:
  - {at: 1s, do: expect, from: client, to: 192.168.65.2, reachable: true}
  - {at: 3s, do: expect, from: client, fetches: "192.168.65.2:8080", within: 5s}
