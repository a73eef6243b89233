# Two hosts share a floating address, in front of a published port. When the master dies, the backup takes over.
# The client keeps its URL: first web1 answers, and after the kill web2.
#
#   shoal play failover.yaml
title: keepalived, with the host of its master killed
compose: ./compose.yaml
place: {lb1: node-1, web1: node-1, lb2: node-2, web2: node-2, client: node-3}
watch:
  role:
    containers: [lb1, lb2]
    command: [sh, -c, "ip address show eth0 | grep -q 192.168.65.200 && echo master || echo backup"]
timeline:
  - {at: 5s, do: wait, until: role=master, count: 1}
  - {at: 5s, do: exec, container: client, prints: web1, within: 30s, blocks: true,
     command: [wget, -qO-, "http://192.168.65.200:8080/hostname"]}
  - {at: 6s, do: kill, node: node-1}
  - {at: 6s, do: wait, until: role=master, containers: [lb2]}
  - {at: 7s, do: exec, container: client, prints: web2, within: 30s, blocks: true,
     command: [wget, -qO-, "http://192.168.65.200:8080/hostname"]}
