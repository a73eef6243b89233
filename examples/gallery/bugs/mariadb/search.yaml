# Transactions at REPEATABLE READ read lists, and append to them.
# In MariaDB 10.11 they see writes from after their snapshot, unless SNAPSHOT_ISOLATION=on.
# The scenario says nothing about the bug. This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs mariadb-g-single
title: MariaDB at REPEATABLE READ
compose: ./compose.yaml
nodes: 1
data: {db: /data}
traffic: [{system: mariadb, model: list-append, from: db, consistency: repeatable-read, isolation: snapshot-isolation}]
chaos: [{containers: [db]}]
