# With w: 1, a primary confirms a write before any other member has it. If it is cut off, the others elect a new
# one, and it rolls those writes back when it returns. With majority, it confirms none of them.
#   fails:   shoal play primary-cut-off.yaml
#   passes:  W=majority shoal play primary-cut-off.yaml
title: MongoDB, with its primary cut off
compose: ./compose.yaml
place: {m2: node-2, m3: node-3}
setup:
  - {containers: [m1], command: [mongo, --eval, "assert(rs.initiate({_id: 'rs', members: [1, 2, 3].map(n => ({_id: n, host: 'm' + n}))}).ok)"]}
  - {containers: [m1, m2, m3], within: 60s, command: [mongo, --eval, "assert(db.isMaster().primary)"]}
  - containers: [m1]
    command: [sh, -c, "mongo --host rs/m1 --eval \"assert(db.adminCommand({setDefaultRWConcern: 1, defaultWriteConcern: {w: Number('$W') || '$W'}}).ok)\""]
watch:
  role: {containers: [m1, m2, m3], every: 2s, command: [mongo, --quiet, --eval, "db.isMaster().ismaster ? 'primary' : 'other'"]}
traffic: [{system: mongodb, model: set, consistency: default, from: [m1, m2, m3], clients: 1}]
timeline:
  - {at: 3s, do: partition, containers: [role=primary], to: [m1, m2, m3], for: 120s}
  - {at: 20s, do: wait, until: role=primary, count: 1}
  - {at: 20s, do: wait, until: write}
  - {at: 23s, do: heal}
