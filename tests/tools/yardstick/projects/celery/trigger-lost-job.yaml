title: The worker is killed during a job
compose: ./compose.yaml
nodes: 1
timeline:
  - {at: 0s, do: exec, local: true, command: [python3, smoke.py, Jobs], within: 120s, blocks: true}
  - {at: 1s, do: exec, container: web, command: [curl, -fsS, -XPOST, "localhost:8000/jobs/a"], blocks: true}
  - {at: 1.1s, do: kill, container: worker, for: 100ms}
  - {at: 2s, do: exec, container: web, command: [curl, -fsS, "localhost:8000/jobs/a"], prints: "true", within: 30s}
