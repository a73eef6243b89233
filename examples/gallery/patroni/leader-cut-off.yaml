# A leader that is cut off confirms commits until it gives up on etcd. Patroni then promotes the replica, which
# never got them, and rewinds the old leader. In synchronous mode, no commit is confirmed without the replica.
#   fails:   shoal play leader-cut-off.yaml
#   passes:  SYNCHRONOUS_MODE=on shoal play leader-cut-off.yaml
title: Patroni, with its leader cut off
compose: ./compose.yaml
place: {pg1: node-2, pg2: node-3}
watch:
  role:
    containers: [pg1, pg2]
    command: [psql, -Atc, select case when pg_is_in_recovery() then 'replica' else 'primary' end]
  enough: {containers: [pg1, pg2], command: [psql, -Atc, select count(*) >= 10 from shoal_set_1]}
traffic: [{system: postgres, model: set, from: [pg1, pg2], password: example, clients: 1, settle: 60s}]
timeline:
  - {at: 0s, do: wait, until: enough=t, count: 2}
  - {at: 1s, do: partition, on: [role=primary], planes: [data, cable, control], for: 90s}
  - {at: 1s, do: wait, until: role=primary, containers: [pg2]}
  - {at: 3s, do: heal}
