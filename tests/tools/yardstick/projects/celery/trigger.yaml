# Most restarts do no harm, so the buggy variant can pass by chance.
title: Redis restarts eight times
compose: ./compose.yaml
nodes: 1
timeline:
  - {at: 0s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 120s, blocks: true}
  - {at: 1s, do: kill, container: redis, for: 1s}
  - {at: 3s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 15s, blocks: true}
  - {at: 4s, do: kill, container: redis, for: 1s}
  - {at: 6s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 15s, blocks: true}
  - {at: 7s, do: kill, container: redis, for: 1s}
  - {at: 9s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 15s, blocks: true}
  - {at: 10s, do: kill, container: redis, for: 1s}
  - {at: 12s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 15s, blocks: true}
  - {at: 13s, do: kill, container: redis, for: 1s}
  - {at: 15s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 15s, blocks: true}
  - {at: 16s, do: kill, container: redis, for: 1s}
  - {at: 18s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 15s, blocks: true}
  - {at: 19s, do: kill, container: redis, for: 1s}
  - {at: 21s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 15s, blocks: true}
  - {at: 22s, do: kill, container: redis, for: 1s}
  - {at: 24s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 15s, blocks: true}
