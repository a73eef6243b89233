title: web starts while MongoDB is away
compose: ./compose.yaml
nodes: 1
timeline:
  - {at: 0s, do: exec, local: true, command: [python3, smoke.py, Notes], within: 120s, blocks: true}
  - {at: 1s, do: kill, container: mongo, for: 20s}
  - {at: 2s, do: kill, container: web, for: 1s}
  - {at: 22s, do: exec, local: true, command: [python3, smoke.py, Notes], within: 25s}
