# A control: SQLite is durable with these settings, so every seed must pass.
# A failure here is a false alarm of Shoal, until it is shown on a real disk.
# This gets the build for the variable BUILD, and searches it:
#     .venv/bin/python -m tests.tools.real_bugs sqlite
title: SQLite with a WAL, and with a rollback journal
compose: ./compose.yaml
nodes: 1
data: {db: [/wal, /journal]}
setup:
  - {containers: [db], command: [/srv/sqlite3, /wal/db, "pragma journal_mode=wal; create table t (v)"]}
  - {containers: [db], command: [/srv/sqlite3, /journal/db, "pragma synchronous=extra; create table t (v)"]}
traffic:
  - {from: db, model: set, clients: 1, every: 200ms, settle: 5s, add: "insert into t values ({value});", read: "select v from t;",
     client: {command: [/srv/sqlite3, -cmd, .timeout 1000, -cmd, pragma synchronous=full, /wal/db], echo: ".print {mark}"}}
  - {from: db, model: set, clients: 1, every: 200ms, settle: 5s, add: "insert into t values ({value});", read: "select v from t;",
     client: {command: [/srv/sqlite3, -cmd, .timeout 1000, -cmd, pragma synchronous=extra, /journal/db], echo: ".print {mark}"}}
chaos: [{containers: [db]}]
