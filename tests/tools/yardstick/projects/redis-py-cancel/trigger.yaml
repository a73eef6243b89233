title: Replies come after the timeout, while the next request waits
compose: ./compose.yaml
nodes: 1
timeline:
  - {at: 0s, do: exec, local: true, command: [python3, smoke.py, Notes], within: 120s, blocks: true}
  - {at: 1s, do: delay, delay: 800ms, containers: [web], to: [redis], for: 8s}
  - {at: 2s, do: exec, local: true, command: [python3, probe.py]}
