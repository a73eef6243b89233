# Three real OSPF routers in a triangle find the other way when a link goes down. Play it with
#
#     shoal play examples/routers/ospf.yaml      # or on virtual time: shoal sim --guest examples/routers/ospf.yaml
#
# It uses the BIRD of your machine. Install it first:
#
#     sudo apt install bird2 && sudo systemctl disable --now bird
#
#            r1 ---- left ---- r2         Router N has the address 192.0.2.N, which the others learn by OSPF.
#              \              /           Its hellos are multicasts, so the overlays must flood.
#             right        bottom
#                 \        /
#                     r3
#
# What you can learn: A router that loses its carrier tells the others at once, and all find the way through r3
# within seconds. After a silent cut, the carrier stays. The routers then keep the dead route until they have
# missed each other's hellos for the whole dead interval, which is 60 seconds here.
title: Routers find another way
nodes: 3
networks:
  left: {subnet: 10.12.0.0/24, options: {shoal.flood: "true"}}
  right: {subnet: 10.13.0.0/24, options: {shoal.flood: "true"}}
  bottom: {subnet: 10.23.0.0/24, options: {shoal.flood: "true"}}
containers:
  r1: {on: node-1, networks: [left, right], image: host, files: ., cap_add: [NET_ADMIN], command: [sh, router.sh, "1"]}
  r2: {on: node-2, networks: [left, bottom], image: host, files: ., cap_add: [NET_ADMIN], command: [sh, router.sh, "2"]}
  r3: {on: node-3, networks: [right, bottom], image: host, files: ., cap_add: [NET_ADMIN], command: [sh, router.sh, "3"]}
timeline:
  - {at: 0s, do: exec, container: r1, command: [sh, way.sh, "1", "2"], prints: directly, within: 15s}
  - {at: 15s, do: link-down, containers: [r1], networks: [left], for: 10s}
  - {at: 16s, do: exec, container: r1, command: [sh, way.sh, "1", "2"], prints: through r3, within: 8s}
  - {at: 26s, do: exec, container: r1, command: [sh, way.sh, "1", "2"], prints: directly, within: 14s}
  - {at: 40s, do: partition, containers: [r1], networks: [left], for: 12s}
  - {at: 49s, do: exec, container: r1, command: [sh, way.sh, "1", "2"], prints: no answer}
