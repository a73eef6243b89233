# Transactions at SERIALIZABLE read lists, and append to them.
# PostgreSQL 12.3 commits some that have no serial order.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     make explore BUGS=postgres-g2
title: PostgreSQL at SERIALIZABLE
compose: ./compose.yaml
nodes: 1
setup: [{containers: [db], command: [psql, -c, "create table lists (k int primary key, v int[])"]}]
traffic:
  - from: db
    model: list-append
    client: [psql]
    begin: begin isolation level serializable
    append: "insert into lists values ({key}, array[{value}]) on conflict (k) do update set v = lists.v || {value}"
    read: "select v from lists where k = {key}"
    commit: {command: commit, failed: could not serialize}
    every: 50ms
chaos: [{containers: [db]}]
