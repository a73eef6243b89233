# Mistakes that you expect: each is the solution with a piece replaced.
a misspelt file:
  replace: [[COPY server.py, COPY sever.py]]
  loses: [test_one_replica, test_replication]
  says: sever.py
a crash at the start:
  replace: [['os.environ["NAME"]', 'os.environ["HOST"]']]
  loses: [test_one_replica, test_replication]
  says: "KeyError: 'HOST'"
no replication:
  replace: [["for peer in PEERS:", "for peer in []:"]]
  loses: [test_replication, Consistent in partitions]
  says: lemon
the token is ignored:
  replace: [['body.get("token") or {}', "{}"]]
  loses: [Consistent in partitions]
  says: older than one that it knows of
an older write wins:
  replace: [["entry[0] > entries[key][0]", "entry[0] < entries[key][0]"]]
  loses: [Consistent in partitions]
  says: older than one that it knows of
a replica gives up on its peer:
  replace: [["with suppress(OSError):", "with suppress():"]]
  loses: [Consistent in partitions]
  says: must agree in the end
