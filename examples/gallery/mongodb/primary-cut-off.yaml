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
watch:
  role: {containers: [m1, m2, m3], every: 2s, command: [mongo, --quiet, --eval, "db.isMaster().ismaster ? 'primary' : 'other'"]}
traffic:
  - from: [m1, m2, m3]
    model: set
    clients: 1
    every: 50ms
    client: {command: [sh, -c, "exec mongo --quiet --shell --eval \"w = '$W'\""], echo: "print('{mark}')"}
    add: {command: "db.values.insert({_id: {value}}, {writeConcern: {w: Number(w) || w, wtimeout: 1000}})",
          ok: '"nInserted" : 1 }', failed: '"ok" : 0,\s+"errmsg" : "not master"'}
    read: "rs.secondaryOk(); print(db.values.distinct('_id').join())"
timeline:
  - {at: 3s, do: partition, containers: [role=primary], to: [m1, m2, m3], for: 120s}
  - {at: 20s, do: wait, until: role=primary, count: 1}
  - {at: 23s, do: heal}
