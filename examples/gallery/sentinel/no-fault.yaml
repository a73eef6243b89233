# The same servers and clients as in master-cut-off.yaml, without the partition: every confirmed write
# reaches all three servers. So it is the fault that loses writes, not the workload.
#   fails:   shoal play master-cut-off.yaml
#   passes:  shoal play no-fault.yaml
title: Redis Sentinel, without a fault
compose: ./compose.yaml
place: {redis2: node-2, redis3: node-3, sentinel: [node-1, node-2, node-3]}
watch:
  role: {containers: [redis1, redis2, redis3], command: [redis-cli, role], pattern: master|slave}
# Each client writes to its own server, and replicas refuse.
traffic: [{system: redis, model: set, from: [redis1, redis2, redis3], clients: 1}]
timeline:
  - {at: 0s, do: wait, until: role=master, count: 1}
lasts: 5s
