title: The name moves to the standby, and the old primary becomes its replica
compose: ./compose.yaml
nodes: 1
timeline:
  - {at: 0s, do: exec, local: true, command: [python3, smoke.py, Notes], within: 120s, blocks: true}
  - {at: 1s, do: exec, container: standby, command: [redis-cli, replicaof, "no", one], blocks: true}
  # This line of /etc/hosts stands in for a changed DNS record.
  - {at: 2s, do: exec, container: web, command: [sh, -c, "getent hosts standby | sed s/standby/redis/ >> /etc/hosts"]}
  - {at: 3s, do: exec, container: redis, command: [redis-cli, replicaof, standby, "6379"], blocks: true}
  - {at: 4s, do: exec, local: true, command: [python3, smoke.py, Notes], within: 15s}
