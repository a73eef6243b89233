# A real etcd with five members on five hosts: through a partition, a crash and a slow network. Play it with
#
#     shoal play examples/etcd/elections.yaml --report run.html
#
# It uses the etcd and etcdctl of your machine. A clone of Shoal has them in .venv. Otherwise install them:
#
#     sudo apt install etcd-server etcd-client && sudo systemctl disable --now etcd
#
# The report has a band for each member, which shows whom it follows. For 15 seconds, two members are cut off:
# they follow nobody and refuse to write, while the other three go on, with a new leader if they have lost
# theirs. Then a host loses its power. Each time you play it, another member may lead.
#
# What you can learn: A majority decides. etcd works as long as three of the five members reach each other, and
# a member that was away catches up by itself. A write that fails is not always lost: a member that was cut off
# may still pass it on afterwards. So after a failure, read before you write again.
title: Who leads an etcd cluster
nodes: 5
networks:
  app: {driver: overlay}
containers:
  etcd-1: {on: node-1, network: app, image: python, files: ., command: [python, member.py, etcd-1]}
  etcd-2: {on: node-2, network: app, image: python, files: ., command: [python, member.py, etcd-2]}
  etcd-3:
    on: node-3
    network: app
    image: python
    files: .
    command: [python, member.py, etcd-3]
    restart: always
    data: /var/lib/etcd   # its power failure loses what etcd has not synced
  etcd-4: {on: node-4, network: app, image: python, files: ., command: [python, member.py, etcd-4]}
  etcd-5: {on: node-5, network: app, image: python, files: ., command: [python, member.py, etcd-5]}
watch:
  leader: {containers: [etcd-1, etcd-2, etcd-3, etcd-4, etcd-5], command: [cat, /dev/shm/leader]}
timeline:
  - {at: 1s, do: exec, container: etcd-3, command: [etcdctl, put, color, red], prints: OK, within: 14s}
  - at: 15s
    do: partition
    groups: [[node-1, node-2], [node-3, node-4, node-5]]
    planes: [data]
    for: 15s
  - {at: 20s, do: exec, container: etcd-3, command: [etcdctl, put, color, blue], prints: OK, within: 10s}
  - {at: 20s, do: exec, container: etcd-1, command: [etcdctl, put, size, big], code: 1}
  - {at: 31s, do: exec, container: etcd-1, command: [etcdctl, get, color], prints: blue, within: 14s}
  - {at: 45s, do: kill, node: node-3}
  - {at: 46s, do: exec, container: etcd-4, command: [etcdctl, put, color, black], prints: OK, within: 14s}
  - {at: 60s, do: start, node: node-3}
  - {at: 61s, do: exec, container: etcd-3, command: [etcdctl, get, color], prints: black, within: 14s}
  - {at: 75s, do: delay, delay: 100ms, jitter: 20ms, planes: [data], for: 10s}
  - {at: 76s, do: exec, container: etcd-2, command: [etcdctl, put, color, white], prints: OK, within: 8s}
