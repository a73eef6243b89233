title: The database restarts while nobody calls
compose: ./compose.yaml
nodes: 1
timeline:
  - {at: 0s, do: exec, local: true, command: [python3, smoke.py, Notes], within: 120s, blocks: true}
  - {at: 1s, do: exec, local: true, command: [python3, smoke.py, Notes]}
  - {at: 2s, do: exec, local: true, command: [python3, smoke.py, Notes]}
  - {at: 4s, do: kill, container: db, for: 1s}
  - {at: 16s, do: exec, local: true, command: [python3, smoke.py, Notes]}
