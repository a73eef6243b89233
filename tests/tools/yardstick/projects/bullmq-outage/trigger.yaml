title: Redis is away for 15 s
compose: ./compose.yaml
nodes: 1
timeline:
  - {at: 0s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 120s, blocks: true}
  - {at: 1s, do: kill, container: redis, for: 15s}
  - {at: 17s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 30s}
