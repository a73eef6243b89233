# Transactions at REPEATABLE READ read lists, and append to them.
# In MariaDB 10.11 they see writes from after their snapshot, unless SNAPSHOT_ISOLATION=on.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     make explore BUGS=mariadb-g-single
title: MariaDB at REPEATABLE READ
compose: ./compose.yaml
nodes: 1
data: {db: /data}
setup:
  - containers: [db]
    command: [mariadb, -e, "create database test; create table test.lists (k int primary key, v text)"]
traffic:
  - from: db
    model: list-append
    isolation: snapshot-isolation
    client: [mariadb, test]
    begin: begin
    append: "insert into lists values ({key}, '{value}') on duplicate key update v = concat(v, ',{value}')"
    read: "select v from lists where k = {key}"
    commit: commit
    every: 50ms
chaos: [{containers: [db]}]
