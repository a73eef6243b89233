title: Redis restarts three times
compose: ./compose.yaml
nodes: 1
timeline:
  - {at: 0s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 120s, blocks: true}
  - {at: 1s, do: kill, container: redis, for: 2s}
  - {at: 5s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 20s, blocks: true}
  - {at: 11s, do: kill, container: redis, for: 2s}
  - {at: 15s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 20s, blocks: true}
  - {at: 21s, do: kill, container: redis, for: 2s}
  - {at: 25s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 20s, blocks: true}
