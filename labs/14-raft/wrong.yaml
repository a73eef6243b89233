each node answers from its own copy:
  replace: [["def ask(message):", "def ask(message):\n    return node.reply(message, **apply(message))"]]
  loses: [Replication]
  says: from the shared log
confirmed before the majority:
  replace: [["log.append([term, message])", "log.append([term, message]); commit(len(log) - 1)"]]
  loses: [Replication]
  says: before a majority has it
votes for any log:
  replace: [[" and is_current", ""]]
  loses: [Replication]
  says: lacks a committed entry
the vote is forgotten:
  replace: [["[term, vote, log]", "[term, None, log]"]]
  loses: [Persistence]
  says: forgets its vote
a leader reads by itself:
  replace:
    - - "def ask(message):"
      - |
        def ask(message):
            if role == "leader" and message["type"] == "read" and message["key"] in store:
                return node.reply(message, **apply(message))
  loses: [Linearizable]
  says: still answers reads
the longer log wins:
  replace: [['(message["last_log_term"], message', '(log[-1][0], message']]
  loses: [Replication]
  says: longer but older
the entry before is not compared:
  replace: [[' and log[before][0] == message["before_term"]', ""]]
  loses: [Linearizable]
  says: never committed
a vote for everybody:
  replace: [[" and vote in (None, message[\"candidate_id\"])", ""]]
  loses: [One leader a term]
  says: to no other
a follower always cuts its log:
  replace: [["if log[before + 1 : before + 1 + len(entries)] != entries:", "if log[before + 1 :] != entries:"]]
  loses: [Linearizable]
  says: only entries that differ
a request happens twice:
  replace: [["if all(request != message for _, request in log):", "if True:"]]
  loses: [Linearizable]
  says: exactly once
old entries are committed by counting:
  replace: [["log[last][0] == term and ", ""]]
  loses: [Linearizable]
  says: figure 8
