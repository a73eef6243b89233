# A master that is cut off goes on confirming writes, while the Sentinels on the other side promote a replica.
# After the partition, the old master becomes a replica of the new one, and drops those writes.
#   fails:   shoal play master-cut-off.yaml
#   passes:  shoal play no-fault.yaml
title: Redis Sentinel, with its master cut off
compose: ./compose.yaml
place: {redis2: node-2, redis3: node-3, sentinel: [node-1, node-2, node-3]}
watch:
  role: {containers: [redis1, redis2, redis3], command: [redis-cli, role], pattern: master|slave}
# Each client writes to its own server, and replicas refuse.
traffic: [{system: redis, model: set, from: [redis1, redis2, redis3], clients: 1}]
timeline:
  - {at: 3s, do: partition, on: [role=master], planes: [data, cable, control], for: 90s}
  - {at: 3s, do: wait, until: role=master, count: 2}
  - {at: 5s, do: heal}
  - {at: 5s, do: wait, until: role=master, count: 1}
