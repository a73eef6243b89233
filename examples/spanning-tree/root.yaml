# Three real Linux bridges in a ring elect one root, and block one port. Play it with
#
#     shoal play examples/spanning-tree/root.yaml
#
#            s1 ---- left ---- s2         Each container bridges its two networks, and runs the kernel's STP.
#              \              /           Switch N has the address 192.0.2.N, and s1 has the best priority.
#             right        bottom
#                 \        /
#                     s3
#
# What you can learn: Docker's own bridges take no part in STP, and flood its frames, so the switches see each
# other as if by cable. The ring would make a broadcast circle for ever, so s3 blocks its port towards s2. When
# the root falls silent, the others wait until its last word is too old, elect s2, and open that port.
title: Bridges elect one root
nodes: 1
networks:
  left: {driver: bridge}
  right: {driver: bridge}
  bottom: {driver: bridge}
x-switch: &switch {on: node-1, image: host, files: ., cap_add: [NET_ADMIN]}
containers:
  s1: {<<: *switch, networks: [left, right], command: [sh, switch.sh, "1"]}
  s2: {<<: *switch, networks: [left, bottom], command: [sh, switch.sh, "2"]}
  s3: {<<: *switch, networks: [right, bottom], command: [sh, switch.sh, "3"]}
timeline:
  - {at: 0s, do: exec, container: s1, command: [sh, tree.sh], prints: "root s1, 2 forwarding", within: 14s}
  - {at: 0s, do: exec, container: s2, command: [sh, tree.sh], prints: "root s1, 2 forwarding", within: 14s}
  - {at: 0s, do: exec, container: s3, command: [sh, tree.sh], prints: "root s1, 1 forwarding", within: 14s}
  - {at: 8s, do: exec, container: s3, command: [ping, -c1, -W1, 192.0.2.2], within: 6s}
  - {at: 15s, do: partition, containers: [s1], for: 20s}
  - {at: 16s, do: exec, container: s3, command: [sh, tree.sh], prints: "root s2, 2 forwarding", within: 18s}
  - {at: 28s, do: exec, container: s3, command: [ping, -c1, -W1, 192.0.2.2], within: 6s}
