"""Scenarios with a bug in their program. Without the text BUG, the program is right."""

BUG = "echo nothing >/value;"
HEAD = """\
title: It
nodes: 1
networks: {app: {}}
containers:
  web: {on: node-1, network: app, image: nginx}
  db: {on: node-1, network: app, command: [sh, -c, "echo nothing >/value; sleep 1000"]}
timeline:
"""
FORGETS = f"""{HEAD}\
  - {{at: 1s, do: exec, container: db, command: [sh, -c, "echo red >/value"]}}
  - {{at: 1s, do: kill, container: web}}
  - {{at: 2s, do: kill, container: db}}
  - {{at: 3s, do: start, container: db}}
  - {{at: 3s, do: start, container: web}}
  - {{at: 5s, do: exec, container: db, command: [cat, /value], prints: red}}
"""
EXPECTS_THE_FAULT = f"""{HEAD}\
  - {{at: 1s, do: partition, containers: [db], for: 9s}}
  - {{at: 2s, do: exec, container: db, code: 1, command: [sh, -c, "ping -c1 -W1 web >/x || test -e /value"]}}
"""
NEEDS_THE_RETURN = f"""{HEAD}\
  - {{at: 1s, do: kill, container: web}}
  - at: 2s
    do: exec
    container: db
    background: true
    command: [sh, -c, "while ! ping -c1 -W1 web; do test -e /value && exit 1; sleep 1; done; true"]
  - {{at: 20s, do: start, container: web}}
"""
EXPECTS_ANOTHER_ANSWER = f"""{HEAD}\
  - {{at: 1s, do: partition, containers: [db], for: 9s}}
  - {{at: 2s, do: exec, container: db, command: [sh, -c, "ping -c1 -W1 web >/x || cat /value >/seen; true"]}}
  - at: 8s
    do: exec
    container: db
    command: [sh, -c, "grep nothing /seen 2>/x && exit 0; ping -c1 -W1 web >/x && echo joined || echo alone"]
    prints: alone
"""
