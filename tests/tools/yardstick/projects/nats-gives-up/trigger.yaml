title: NATS is away for 30 s
compose: ./compose.yaml
nodes: 1
timeline:
  - {at: 0s, do: exec, local: true, command: [python3, smoke.py, Greeting], within: 120s, blocks: true}
  - {at: 1s, do: kill, container: nats, for: 30s}
  - {at: 32s, do: exec, local: true, command: [python3, smoke.py, Greeting], within: 20s}
