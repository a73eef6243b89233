title: etcd with clients that stay alive
compose: ./compose.yaml
place: {etcd2: node-2, etcd3: node-3}
setup:
  - {containers: [etcd1], command: [/e/etcdctl, endpoint, health, --cluster]}
traffic:
  - from: [etcd1, etcd2, etcd3]
    model: register
    every: 400ms
    reads: 0.7
    client: [python3, -S, /e/client.py]
    write: "put {value}"
    read: {command: get, failed: not read}
chaos:
  - {nodes: [node-1, node-2, node-3], do: [partition, one-way], every: [1s, 3s], for: [1s, 4s], from: 1s, until: 8s}
lasts: 9s
