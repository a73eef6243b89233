title: The database restarts
compose: ./compose.yaml
nodes: 1
timeline:
  - {at: 0s, do: exec, local: true, command: [python3, smoke.py, Notes], within: 120s, blocks: true}
  - {at: 1s, do: kill, container: db, for: 1s}
  - {at: 5s, do: exec, local: true, command: [python3, smoke.py, Notes], within: 20s}
