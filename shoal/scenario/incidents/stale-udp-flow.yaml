title: A new container gets no data from old senders
issue: moby#8795
sees: |
  A new container replaced a log collector with a published UDP port. Devices that send all the time do not reach it,
  for hours. A new device reaches it at once, and so does a device that was switched off for some minutes.
reproduce:
  - {run: shoal chaos flows --on node-1 --for 10m}
  - {on: node-1, run: docker network create --subnet 172.30.0.0/24 logs}
  - {on: node-1, run: "docker run -d --name old --network logs --ip 172.30.0.10 -p 5140:514/udp nicolaka/netshoot nc -u -l -k 514"}
  - {on: node-2, run: "docker run -d --name device nicolaka/netshoot sh -c 'while true; do echo beat | nc -u -p 5000 -w 1 192.168.65.2 5140; done'"}
  - {on: node-1, run: sleep 3 && docker logs old, shows: "The device reaches the container."}
  - {on: node-1, run: docker rm -f old}
  - {on: node-1, run: "docker run -d --name new --network logs --ip 172.30.0.11 -p 5140:514/udp nicolaka/netshoot nc -u -l -k 514"}
diagnosis:
  - {on: node-1, run: sleep 3 && docker logs new, shows: "nothing"}
  - {on: node-2, run: "docker run --rm nicolaka/netshoot sh -c 'echo hello | nc -u -w 1 192.168.65.2 5140'", shows: "Another sender on the same host ..."}
  - {on: node-1, run: docker logs new, shows: "... reaches the new container. So the port is published, and no firewall blocks it."}
  - {on: node-1, run: docker run --rm --runtime simulated --network host nicolaka/netshoot conntrack -L -p udp, shows: "Two conntrack entries. The new container, 172.30.0.11, answers one of them. The other one still leads to 172.30.0.10, which does not exist any more."}
cause: |
  Linux applies NAT rules to the first packet of a flow, and keeps the result in its conntrack table. A UDP flow is
  never closed: its entry expires after two minutes without packets, but a device that sends all the time never pauses.
  So its packets still go to the address of the removed container. Docker engines since 17.05 flush the conntrack
  entries of a removed container. Since 23.0, they also flush those of flows that began when no container used the port.
remedy: |
  Upgrade the engine. On the host, `conntrack -D -p udp --dport 5140` deletes the entries of the published port.
  The next packet then creates a new one.
fix:
  - {run: shoal chaos heal}
  - {on: node-1, run: docker run --rm --runtime simulated --network host nicolaka/netshoot conntrack -D -p udp --dport 5140}
  - {on: node-1, run: sleep 3 && docker logs new, shows: "The device reaches the container again."}
fixed:
  drop: [old-engine]
fails: "docker exec new grep beat /heard"
---
title: A new container gets no data from old senders
nodes: 2
networks:
  logs: {driver: bridge, subnet: 172.30.0.0/24, on: [node-1]}
containers:
  old:
    on: node-1
    network: logs
    address: 172.30.0.10
    publish: ["5140:514/udp"]
    image: nicolaka/netshoot
    command: [sh, -c, "nc -u -l -k 514 | while read line; do echo $line >> /heard; done"]
  device:
    on: node-2
    network: bridge
    image: nicolaka/netshoot
    command: [sh, -c, "while true; do echo beat | nc -u -p 5000 -w 1 192.168.65.2 5140; done"]
timeline:
  - {at: 1s, do: flows-kept, on: [node-1], for: 20s, id: old-engine}
  - {at: 4s, do: exec, container: old, command: [grep, beat, /heard]}
  - {at: 5s, do: remove, container: old}
  - at: 6s
    do: run
    name: new
    container:
      on: node-1
      network: logs
      address: 172.30.0.11
      publish: ["5140:514/udp"]
      image: nicolaka/netshoot
      command: [sh, -c, "nc -u -l -k 514 | while read line; do echo $line >> /heard; done"]
  - {at: 12s, do: exec, container: new, command: [grep, beat, /heard]}
