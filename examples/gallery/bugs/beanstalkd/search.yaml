# With -f0, beanstalkd syncs each job before it replies.
# beanstalkd 1.12 loses jobs all the same.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs beanstalkd-compaction
title: One server of beanstalkd
compose: ./compose.yaml
nodes: 1
data: {db: /data}
traffic:
  - from: db
    model: set
    client: [python3, -S, /app/client.py]
    add: "add {value}"
    read: read
    clients: 1
    every: 200ms
    settle: 5s
chaos: [{containers: [db]}]
