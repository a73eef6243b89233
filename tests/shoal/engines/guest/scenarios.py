"""Scenarios for the programs of programs/."""

LANGUAGES = """
title: Five languages
nodes: 1
containers:
  in-c: {on: node-1, image: alpine, files: app, command: [/app/in-c]}
  in-go: {on: node-1, image: alpine, files: app, command: [/app/in-go]}
  in-rust: {on: node-1, image: host, files: app, command: [/app/in-rust]}
  in-java: {on: node-1, image: host, files: app, command: [java, -cp, /app, Probe]}
  in-js: {on: node-1, image: host, files: app, command: [node, /app/probe.js]}
timeline:
  - {at: 3s, do: clock-skew, containers: [in-c, in-go, in-java], rate: 2, offset: 1h, for: 5s}
lasts: 12s
"""
STORE = """
nodes: 2
networks: {app: {}}
containers:
  store: {on: node-1, network: app, files: app, command: [/app/store, serve]}
  client: {on: node-2, network: app, files: app}
"""
RACE = f"""
title: A race with a checkpoint
{STORE}
traffic:
  - from: client
    model: set
    client: [/app/store, ask, store]
    add: "add {{value}}"
    read: read
    every: 20ms
    settle: 1s
timeline:
  - {{at: 1500ms, do: delay, containers: [client], delay: 2ms, for: 1s}}
  - {{at: 3s, do: duplicate, containers: [client], rate: 0.5, for: 1s}}
lasts: 4s
"""
LOCK = f"""
title: A lock with leases
{STORE}
traffic:
  - from: client
    model: lock
    client: [/app/store, ask, store]
    acquire: "acquire {{client}}"
    release: "release {{client}}"
    every: 200ms
lasts: 5s
"""
SKEW = "timeline: [{at: 1s, do: clock-skew, containers: [store], rate: 100, for: 3s}]"
SMALL = """
title: Small
nodes: 1
containers:
  one: {on: node-1, files: app, command: [/app/in-c]}
lasts: 2s
"""
BRANCHING = """
title: Three languages under random faults
nodes: 2
networks: {app: {}}
containers:
  store: {on: node-1, network: app, files: app, command: [/app/store, serve], restart: always}
  in-c: {on: node-2, network: app, files: app, command: [/app/in-c], restart: always, data: /data}
  in-java: {on: node-2, image: host, files: app, command: [java, -cp, /app, Probe], restart: always}
traffic:
  - {from: in-c, model: set, client: [/app/store, ask, store], add: "add {value}", read: read, every: 100ms}
timeline:
  - {at: 0s, do: exec, container: in-c, command: [dd, if=/dev/urandom, of=/data/file, count=4, conv=fsync]}
chaos:
  - containers: [store, in-c, in-java]
    do: [kill, pause, loss]
    every: [300ms, 600ms]
    for: [100ms, 300ms]
    from: 100ms
    until: 1500ms
lasts: 2s
settle: 1s
"""
