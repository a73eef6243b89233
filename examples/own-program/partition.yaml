# Your own program on three hosts, and a partition that breaks it. Play it with
#
#     shoal sim examples/own-program/partition.yaml          on virtual time
#     shoal play examples/own-program/partition.yaml         on a real cluster
#
# The program is kv.py, a small key-value store. Each member copies new values to the others. While node-3 is
# cut off, somebody changes the color. node-3 still answers "red", and it does so even after the partition has
# ended: nobody tells it again. The report shows this as a band for each member.
#
# What you can learn: Copying is not enough for a distributed store. Change kv.py so that the last step fails,
# which is what you want: a member that was cut off must ask the others for what it has missed.
title: A key-value store forgets to ask
nodes: 4
networks:
  app: {driver: overlay}
containers:
  kv-1: {on: node-1, network: app, image: python, files: ., command: [python, kv.py, serve]}
  kv-2: {on: node-2, network: app, image: python, files: ., command: [python, kv.py, serve]}
  kv-3: {on: node-3, network: app, image: python, files: ., command: [python, kv.py, serve]}
  client: {on: node-4, network: app, image: python, files: .}
watch:
  color: {containers: [kv-1, kv-2, kv-3], command: [python, kv.py, get, localhost, color], every: 2s}
timeline:
  - {at: 1s, do: exec, container: client, command: [python, kv.py, set, kv-1, color, red], within: 8s}
  - {at: 3s, do: exec, container: client, command: [python, kv.py, get, kv-3, color], prints: red, within: 7s}
  - at: 10s
    do: partition
    groups: [[node-1, node-2, node-4], [node-3]]
    planes: [data]
    for: 1m
  - {at: 11s, do: exec, container: client, command: [python, kv.py, set, kv-1, color, blue]}
  - {at: 13s, do: exec, container: client, command: [python, kv.py, get, kv-2, color], prints: blue}
  - {at: 13s, do: exec, container: client, command: [python, kv.py, get, kv-3, color], code: 1}
  - {at: 17s, do: heal}
  - {at: 19s, do: exec, container: client, command: [python, kv.py, get, kv-3, color], prints: red, within: 10s}
