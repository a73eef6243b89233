title: Connections that were idle for 35 s are dropped silently
compose: ./compose.yaml
nodes: 1
timeline:
  - {at: 0s, do: exec, local: true, command: [python3, smoke.py, Notes], within: 120s, blocks: true}
  - {at: 35s, do: partition, containers: [web], to: [db], protocols: [tcp], flows: established, for: 10s}
  # Where no connection is left, the fault has nothing to drop.
  - {at: 36s, do: exec, local: true, command: [python3, smoke.py, Notes]}
