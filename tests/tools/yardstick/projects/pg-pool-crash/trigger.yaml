title: The database dies while the pool has an idle connection
compose: ./compose.yaml
nodes: 1
timeline:
  - {at: 0s, do: exec, local: true, command: [python3, smoke.py, Notes], within: 120s, blocks: true}
  # Field 22 is the start time of the process.
  - {at: 0.5s, do: exec, container: web, command: [sh, -c, "cut -d' ' -f22 /proc/1/stat > /started"], blocks: true}
  - {at: 1s, do: kill, container: db, for: 1s}
  - {at: 4s, do: exec, local: true, command: [python3, smoke.py, Notes], within: 30s, blocks: true}
  - {at: 5s, do: exec, container: web, command: [sh, -c, "cut -d' ' -f22 /proc/1/stat | cmp /started"]}
