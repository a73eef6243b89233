title: The reply to a write is lost
compose: ./compose.yaml
nodes: 1
timeline:
  - {at: 0s, do: exec, local: true, command: [python3, smoke.py, Notes], within: 120s, blocks: true}
  - {at: 1s, do: lose-reply, request: RPUSH, containers: [web], to: [redis], for: 5s}
  - {at: 2s, do: exec, container: web, command: [curl, -sS, -XPOST, "localhost:8000/notes/a"], blocks: true}
  - {at: 3s, do: exec, container: redis, command: [redis-cli, llen, a], prints_exactly: "1"}
