# A real etcd with a member in each of three regions, and a writer beside each member. Play it with
#
#     shoal play examples/sites/etcd.yaml --report run.html            # live
#     shoal sim examples/sites/etcd.yaml --guest --report run.html     # on virtual time
#
# It uses the etcd and etcdctl of your machine. A clone of Shoal has them in .venv. Otherwise install them:
#
#     sudo apt install etcd-server etcd-client && sudo systemctl disable --now etcd
#
# The leader commits a write when one more member has it, so a write at the leader takes the round trip to
# the nearest other region. A write at a follower also travels to the leader and back.
#
#     leader in   write in eu         write in us         write in asia
#     eu          80 ms               80 + 80 = 160 ms    200 + 80 = 280 ms
#     asia        200 + 140 = 340 ms  140 + 140 = 280 ms  140 ms
title: What a write to etcd costs across three regions
sites: {eu: 1, us: 1, asia: 1}
round_trips: three-regions.csv
networks:
  app: {driver: overlay}
x-member: &member {network: app, image: python, files: .}  # this image has your machine's programs
containers:
  etcd-eu: {<<: *member, on: node-1, command: [sh, member.sh, etcd-eu]}
  etcd-us: {<<: *member, on: node-2, command: [sh, member.sh, etcd-us]}
  etcd-asia: {<<: *member, on: node-3, command: [sh, member.sh, etcd-asia]}
setup:
  - {containers: [etcd-eu], command: [sh, lead.sh, etcd-eu], within: 60s}
traffic:
  - {system: etcd, model: set, from: [etcd-eu, etcd-us, etcd-asia], every: 500ms}
timeline:
  - {at: 8s, do: exec, container: etcd-asia, command: [sh, lead.sh, etcd-asia]}
lasts: 18s
