title: The backend gets a new address
compose: ./compose.yaml
nodes: 1
timeline:
  - {at: 0s, do: exec, local: true, command: [python3, smoke.py, Greeting], within: 120s, blocks: true}
  - {at: 1s, do: kill, container: web, for: 1s, new_address: true}
  - {at: 4s, do: exec, local: true, command: [python3, smoke.py, Greeting], within: 20s}
