# With synchronous_commit=off, PostgreSQL confirms a commit before its WAL record is on disk. A power failure
# loses the last commits, and leaves a consistent database. With `on`, each commit waits for the sync.
#   fails:   shoal play power-failure.yaml
#   passes:  SYNCHRONOUS_COMMIT=on shoal play power-failure.yaml
title: PostgreSQL in a power failure
compose: ./compose.yaml
place: {db: node-2}
data: {db: /var/lib/postgresql/data}
watch:
  enough: {containers: [db], command: [psql, -Atc, select count(*) >= 20 from shoal_set_1]}
traffic: [{system: postgres, model: set, from: db}]
timeline:
  - {at: 0s, do: exec, container: db, command: [sync]}  # the image does not sync its pg_hba.conf
  - {at: 0s, do: wait, until: enough=t}
  # On a fast disk, the power could fail just after a sync, and lose nothing by luck.
  - {at: 0s, do: disk, container: db, delay: 1s, for: 90s}
  - {at: 3s, do: kill, node: node-2, for: 1s}
  - {at: 3s, do: heal}
  - {at: 4s, do: wait, until: enough=t}
