# VRRP has no quorum. A backup that hears no master takes the address, so a partition gives two masters.
# The steps expect that, and the result names the period.
#
#   shoal play master-cut-off.yaml
title: keepalived, with its master cut off
compose: ./compose.yaml
place: {lb1: node-1, web1: node-1, lb2: node-2, web2: node-2, client: node-3}
watch:
  role:
    containers: [lb1, lb2]
    command: [sh, -c, "ip address show eth0 | grep -q 192.168.65.200 && echo master || echo backup"]
timeline:
  - {at: 5s, do: wait, until: role=master, count: 1}
  - {at: 5s, do: partition, on: [role=master], planes: [data, cable, control], for: 90s}
  - {at: 5s, do: wait, until: role=master, count: 2}
  - {at: 6s, do: exec, container: client, prints: web2, within: 30s, blocks: true,
     command: [wget, -qO-, "http://192.168.65.200:8080/hostname"]}
  - {at: 9s, do: heal}
  - {at: 9s, do: wait, until: role=master, count: 1}
  - {at: 10s, do: exec, container: client, prints: web1, within: 30s, blocks: true,
     command: [wget, -qO-, "http://192.168.65.200:8080/hostname"]}
