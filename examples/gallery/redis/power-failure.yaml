# Redis confirms a write once it is in the append-only file. With `appendfsync no` it does not sync that file,
# so a power failure loses what the kernel has not written yet. With `always` it syncs before it answers.
#   fails:   shoal play power-failure.yaml
#   passes:  APPENDFSYNC=always shoal play power-failure.yaml
title: Redis in a power failure
compose: ./compose.yaml
place: {redis: node-2}
data: {redis: /data}
watch:
  writes:
    containers: [redis]
    command: [redis-cli, eval, "return redis.call('scard', 'shoal_set_1:0') < 50 and 'few' or 'enough'", "0"]
traffic: [{system: redis, model: set, from: redis, every: 100ms}]
timeline:
  - {at: 0s, do: wait, until: writes=enough}
  - {at: 0s, do: kill, node: node-2, for: 1s}
  - {at: 1s, do: wait, until: writes=enough}
