# JetStream confirms a message once a majority has written it, and by default syncs every two minutes. If all
# hosts lose power at one instant, no replica has the last messages. With `always`, it syncs each write.
#   fails:   shoal play power-failure.yaml
#   passes:  SYNC_INTERVAL=always shoal play power-failure.yaml
title: NATS JetStream, when all hosts lose power
compose: ./compose.yaml
place: {n2: node-2, n3: node-3}
data: {n1: /data, n2: /data, n3: /data}
installed: true  # the stream itself is to survive
traffic: [{system: nats, model: set, from: [n1, n2, n3], every: 50ms, recovery: 60s}]
timeline:
  - {at: 0s, do: wait, until: write}
  - {at: 3s, do: kill, nodes: all, for: 1s}
