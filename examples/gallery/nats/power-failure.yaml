# JetStream confirms a message once a majority has written it, and by default syncs every two minutes. If all
# hosts lose power at one instant, no replica has the last messages. With `always`, it syncs each write.
#   fails:   shoal play power-failure.yaml
#   passes:  SYNC_INTERVAL=always shoal play power-failure.yaml
title: NATS JetStream, when all hosts lose power
compose: ./compose.yaml
place: {n2: node-2, n3: node-3}
data: {n1: /data, n2: /data, n3: /data}
setup:
  - {containers: [n1], command: [python, /client.py, create], within: 60s}
  - {containers: [n1, n2, n3], command: [python, /client.py, read]}
  - {containers: [n1, n2, n3], command: [sync]}  # the stream itself is to survive
watch: {enough: {containers: [n1], every: 5s, command: [sh, -c, "test $(python /client.py read | wc -w) -gt 30 && echo yes"]}}
traffic:
  - from: [n1, n2, n3]
    model: set
    clients: 1
    every: 50ms
    client: [python, /client.py]
    add: "add {value}"
    read: read
    recovery: 60s
    settle: 30s
timeline: [{at: 0s, do: wait, until: enough=yes}, {at: 1s, do: kill, nodes: all, for: 1s}]
