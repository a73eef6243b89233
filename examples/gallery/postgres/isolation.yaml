# PostgreSQL's REPEATABLE READ is snapshot isolation: two transactions can each miss the other's write
# (G2-item). At READ COMMITTED, one transaction can even see a part of another (G-single). No fault is needed.
#   fails:   shoal play isolation.yaml
#   fails:   ISOLATION='read committed' shoal play isolation.yaml
#   passes:  ISOLATION=serializable shoal play isolation.yaml
title: The isolation of PostgreSQL's transactions
compose: ./compose.yaml
setup:
  - {containers: [db], command: [psql, -c, "create table lists (k int primary key, v int[])"]}
traffic:
  - from: db
    model: list-append
    isolation: serializable
    client: [psql]
    begin: begin
    append: "insert into lists values ({key}, array[{value}]) on conflict (k) do update set v = lists.v || {value}"
    read: "select v from lists where k = {key}"
    commit: {command: commit, failed: could not serialize}
lasts: 10s
