# A member of etcd answers a serializable read from its own copy, without asking the others. While it is cut
# off, it returns a value that the majority has long replaced.
#   fails:   shoal play serializable.yaml
#   passes:  shoal play linearizable.yaml
title: Serializable reads of etcd, with a member cut off
compose: ./compose.yaml
place: {etcd2: node-2, etcd3: node-3}
watch:
  leads: {containers: [etcd1, etcd2, etcd3], command: [etcdctl, endpoint, status], pattern: true|false}
traffic: [{system: etcd, model: register, consistency: serializable, from: [etcd1, etcd2, etcd3], readers: 1}]
timeline:
  - {at: 2s, do: partition, on: [node-3], planes: [data, cable, control], for: 90s}
  - {at: 2s, do: wait, until: leads=true, containers: [etcd1, etcd2]}
  - {at: 7s, do: heal}
lasts: 9s
