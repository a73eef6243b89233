# -- State
the term is not saved:
  replace: [["[term, vote, log])\n\n\ndef is_m", "[0, vote, log])\n\n\ndef is_m"]]
  loses: [Persistence]
  says: forgets its term
a term that a node only hears of is not saved:
  replace: [["replace their entries\n        keep()", "replace their entries"]]
  loses: [Persistence]
  says: Save each new term
the vote is forgotten:
  replace: [["[term, vote, log]", "[term, None, log]"]]
  loses: [Persistence]
  says: forgets its vote
a vote is given before it is saved:
  replace: [["[\"candidate_id\"]\n        keep()", "[\"candidate_id\"]\n        node.after(0.05, keep)"]]
  loses: [Persistence]
  says: one term can have two leaders
a candidate saves nothing:
  replace: [["{node.id}\n        keep()", "{node.id}"]]
  loses: [Persistence]
  says: voted for itself
the log is not saved:
  replace: [["[term, vote, log]", "[term, vote, log[:1]]"]]
  loses: [Persistence]
  says: after all nodes have crashed
a follower does not save its log:
  replace: [["= entries\n            keep()", "= entries"]]
  loses: [Persistence]
  says: A follower must save
a leader does not save its log:
  replace: [["message])\n            keep()", "message])"]]
  loses: [Persistence]
  says: must save its own log
lastApplied begins at the end of the log:
  replace: [["= {}, 0, {}", "= {}, len(log) - 1, {}"]]
  loses: [Persistence]
  says: apply it anew
commitIndex begins at the end of the log:
  replace: [["node.run()", "commit(len(log) - 1)\nnode.run()"]]
  loses: [Linearizable]
  says: it knows of no commit
matchIndex outlives an election:
  replace: [["= len(log), 0", "= len(log), match_index.get(other, 0)"], ["= match_index[other] + 1", "= last + 1"]]
  loses: [Linearizable]
  says: Set matchIndex to 0
matchIndex begins at the empty entry of a new leader:
  replace:
    - - "= len(log), 0"
      - "= len(log), len(log)\n            log.append([term, {\"type\": \"read\", \"key\": None}])\n            keep()"
  loses: [Linearizable]
  says: knows nothing of its followers

# -- AppendEntries
entries of an older term are accepted:
  replace:
    - - "    if message[\"term\"] == term:\n        role"
      - "    success = before < len(log) and log[before][0] == message[\"before_term\"]\n    if message[\"term\"] == term:\n        role"
  loses: [Linearizable]
  says: obeys the leader of an older term
the leader of an older term is followed:
  replace: [['if message["term"] == term:', "if True:"]]
  loses: [One leader a term]
  says: Heartbeats of an old term
the answer has the term of the request:
  replace:
    - ["term=term, success", 'term=message["term"], success']
    - ['min(before, reply["length"])', 'max(1, min(before, reply["length"]))']
  loses: [One leader a term]
  says: the term of its sender
a gap is accepted:
  replace:
    - ["before < len(log) and log", "before >= len(log) or log"]
    - ["before + len(entries)))", "before + len(entries), len(log) - 1))"]
  loses: [Replication]
  says: leave a gap
the entry before is not compared:
  replace: [[' and log[before][0] == message["before_term"]', ""]]
  loses: [Linearizable]
  says: never committed
an entry that differs stays:
  replace: [["log[before + 1 :] = entries", "log.extend(entries[len(log) - before - 1 :])"]]
  loses: [Linearizable]
  says: delete an entry that differs
the entries after one that differs stay:
  replace: [["log[before + 1 :] = entries", "log[before + 1 : before + 1 + len(entries)] = entries"]]
  loses: [Linearizable]
  says: with all after it
a follower always cuts its log:
  replace: [["if log[before + 1 : before + 1 + len(entries)] != entries:", "if log[before + 1 :] != entries:"]]
  loses: [Linearizable]
  says: only entries that differ
entries are appended twice:
  replace:
    - - "if log[before + 1 : before + 1 + len(entries)] != entries:"
      - "if log[before + 1 : before + 1 + len(entries)] == entries:\n            log.extend(entries)\n            keep()\n        else:"
  loses: [Linearizable]
  says: only those that it lacks
a follower appends nothing:
  replace:
    - ["log[before + 1 :] = entries", "return node.reply(message, term=term, success=True)"]
    - ['success = before < len(log) and log[before][0] == message["before_term"]', "success = True"]
    - ["before + len(entries)))", "len(log) - 1))"]
  loses: [Replication]
  says: must append all entries
a follower commits all that it gets:
  replace: [['min(message["committed"], before + len(entries))', "before + len(entries)"]]
  loses: [Linearizable]
  says: before the leader says
a follower commits beyond the last new entry:
  replace:
    - ['min(message["committed"], before + len(entries))', 'min(message["committed"], len(log) - 1)']
    - - "before, last, asked_in = next_index[other] - 1, len(log) - 1, term"
      - "before, asked_in = next_index[other] - 1, term\n    last = len(log) - 1 if match_index[other] >= before else before"
    - ['"entries": log[before + 1 :]', '"entries": log[before + 1 : last + 1]']
  loses: [Linearizable]
  says: only up to the last entry
a follower commits beyond a message of limited size:
  replace:
    - ['min(message["committed"], before + len(entries))', 'min(message["committed"], len(log) - 1)']
    - ["next_index[other] - 1, len(log) - 1, term", "next_index[other] - 1, min(len(log) - 1, next_index[other] + 49), term"]
    - ['"entries": log[before + 1 :]', '"entries": log[before + 1 : last + 1]']
    - ['min(before, reply["length"])', "match_index[other] + 1"]
  loses: [Linearizable]
  says: takes several append_entries
a log that keeps its length is not saved:
  replace:
    - - "log[before + 1 :] = entries\n            keep()"
      - "length, log[before + 1 :] = len(log), entries\n            if len(log) != length:\n                keep()"
  loses: [Linearizable]
  says: also if that has not grown

# -- RequestVote
a vote in an older term:
  replace: [['granted = message["term"] == term and ', "granted = "]]
  loses: [One leader a term]
  says: older than its own
a vote for everybody:
  replace: [[' and vote in (None, message["candidate_id"])', ""]]
  loses: [One leader a term]
  says: to no other
no second answer for the same candidate:
  replace: [['vote in (None, message["candidate_id"])', "vote is None"]]
  loses: [One leader a term]
  says: asks again
a refusal gets no answer:
  replace: [["    node.reply(message, term=term, vote_granted", "        node.reply(message, term=term, vote_granted"]]
  loses: [One leader a term]
  says: does not answer
votes for any log:
  replace: [[" and is_current", ""]]
  loses: [Replication]
  says: lacks a committed entry
the longer log wins:
  replace: [['(message["last_log_term"], message', "(log[-1][0], message"]]
  loses: [Replication]
  says: longer but older
only the last term is compared:
  replace: [['message["last_log_index"]) >=', "len(log)) >="]]
  loses: [Replication]
  says: a shorter log gets no vote
a log must be both newer and longer:
  replace: [[" and is_current", ' and is_current and message["last_log_index"] >= len(log) - 1']]
  loses: [Replication]
  says: shorter but newer
an equal log gets no vote:
  replace: [[">= (log[-1][0]", "> (log[-1][0]"]]
  loses: [One leader a term]
  says: as good as its own

# -- Rules for all servers
only the last committed entry is applied:
  replace: [["applied += 1", "applied = index"]]
  loses: [Replication]
  says: must apply them all
request_vote brings no new term:
  replace:
    - ["global vote\n    see_term(message)", "global vote"]
    - ['granted = message["term"] == term', 'granted = message["term"] >= term']
  loses: [One leader a term]
  says: take over a higher term
a new term brings no new vote:
  replace: [['message["term"], None, "follower"', 'message["term"], vote, "follower"']]
  loses: [One leader a term]
  says: it has a new vote
a leader that votes still leads:
  replace:
    - - "global vote\n    see_term(message)"
      - "global vote, role\n    was = role\n    see_term(message)\n    role = was if was == \"leader\" else role"
  loses: [One leader a term]
  says: and still leads
append_entries brings no new term:
  replace: [["global role, leader\n    see_term(message)", "global role, leader"]]
  loses: [One leader a term]
  says: append_entries of a higher term
an answer to request_vote brings no new term:
  replace: [["global role\n    see_term(reply)", "global role"]]
  loses: [One leader a term]
  says: in an answer to request_vote
an answer to append_entries brings no new term:
  replace: [["see_term(reply)\n        if term != asked_in:", 'if term != asked_in or reply["term"] > term:']]
  loses: [One leader a term]
  says: from the answers to append_entries

# -- Followers
no election timeout:
  replace: [["node.after(0.1, watch_leader)", ""]]
  loses: [One leader a term]
  says: After a timeout
a heartbeat does not restart the timer:
  replace: [["message[\"src\"]\n        wait_for_leader()", 'message["src"]']]
  loses: [One leader a term]
  says: each restarts the election timer
a heartbeat of an older term restarts the timer:
  replace: [["    before, entries, success =", "    wait_for_leader()\n    before, entries, success ="]]
  loses: [One leader a term]
  says: and not restart its timer
a vote does not restart the timer:
  replace:
    - - "wait_for_leader()\n    node.reply(message, term=term, vote"
      - "pass\n    node.reply(message, term=term, vote"
  loses: [One leader a term]
  says: A vote restarts
a refusal restarts the timer:
  replace: [["    granted = message", "    wait_for_leader()\n    granted = message"]]
  loses: [One leader a term]
  says: while it refuses candidates

# -- Candidates
an election without a new term:
  replace: [["term + 1, node.id", "max(term, 1), node.id"]]
  loses: [One leader a term]
  says: "begins a new term, and gives"
a candidate keeps its vote for another:
  replace: [["term + 1, node.id", "term + 1, None"]]
  loses: [One leader a term]
  says: gives its one vote to itself
a candidate does not count its own vote:
  replace: [["None, {node.id}", "None, set()"]]
  loses: [One leader a term]
  says: counts its own vote
a candidate does not restart its timer:
  replace:
    - ["keep()\n        wait_for_leader()\n        last", "keep()\n        last"]
    - ["deadline - time.monotonic(), watch", "max(0.005, deadline - time.monotonic()), watch"]
  loses: [One leader a term]
  says: do not elect exactly one
all timeouts are equal:
  replace: [["random.uniform(0.6, 1.2)", "0.9"]]
  loses: [One leader a term]
  says: timeouts must be random
a candidate asks only one node:
  replace:
    - ["for other in node.others:\n            node.call", "for other in node.others[:1]:\n            node.call"]
  loses: [One leader a term]
  says: asks all others
a node leads without votes:
  replace:
    - - '            node.call(other, "request_vote"'
      - "            count_vote({\"term\": term, \"vote_granted\": True, \"src\": other})\n            node.call(other, \"request_vote\""
  loses: [One leader a term]
  says: is alone becomes leader
two votes are enough:
  replace: [["is_majority(len(votes))", "len(votes) >= 2"]]
  loses: [One leader a term]
  says: Two of five nodes elect
four of five votes are needed:
  replace: [["is_majority(len(votes))", "len(votes) >= len(node.ids) - 1"]]
  loses: [One leader a term]
  says: Three are a majority
a refusal counts as a vote:
  replace: [[' and reply["vote_granted"]', ""]]
  loses: [One leader a term]
  says: A refusal is no vote
votes of earlier terms count:
  replace: [[' and reply["term"] == term and ', " and "]]
  loses: [One leader a term]
  says: only in its own term
the votes of all elections add up:
  replace:
    - ["None, {node.id}", "None, votes | {node.id}"]
    - ["role = \"leader\"\n", "role = \"leader\"\n            votes.clear()\n"]
  loses: [One leader a term]
  says: counts its votes anew
a candidate stays one under a leader:
  replace: [['role, leader = "follower", message["src"]', 'leader = message["src"]']]
  loses: [One leader a term]
  says: leader of its own term
a candidate does not try again:
  replace:
    - - "elif time.monotonic() >= deadline:"
      - "elif role == \"candidate\":\n        wait_for_leader()\n    elif time.monotonic() >= deadline:"
  loses: [One leader a term]
  says: must try again.

# -- Leaders
no heartbeats:
  replace: [["node.every(0.2, replicate_all)", ""]]
  loses: [One leader a term]
  says: must send heartbeats
confirmed before the majority:
  replace: [["log.append([term, message])", "log.append([term, message]); commit(len(log) - 1)"]]
  loses: [Replication]
  says: before a majority has it
two copies are enough:
  replace: [["is_majority(1 + sum(index >= last for index in match_index.values()))", "True"]]
  loses: [Replication]
  says: only two of five nodes have
all copies are needed:
  replace:
    - - "is_majority(1 + sum(index >= last for index in match_index.values()))"
      - "min(match_index.values()) >= last"
  loses: [Replication]
  says: While a majority can talk
no entries are sent:
  replace:
    - ['"entries": log[before + 1 :]', '"entries": []']
    - ["next_index[other] - 1, len(log) - 1, term", "next_index[other] - 1, next_index[other] - 1, term"]
  loses: [Replication]
  says: does not confirm a write
matchIndex is not updated:
  replace: [["match_index[other] = max(match_index[other], last)", "pass"]]
  loses: [Replication]
  says: A leader that reaches a majority
an answer confirms the whole log:
  replace: [['        if reply["success"]:', "        last = len(log) - 1\n        if reply[\"success\"]:"]]
  loses: [Replication]
  says: only what was sent
an answer of an earlier term counts:
  replace: [["if term != asked_in:", 'if role != "leader":']]
  loses: [Linearizable]
  says: A late answer to append_entries counts only in its own term
a refusal counts as a copy:
  replace: [['if reply["success"]:', "if True:"]]
  loses: [Replication]
  says: refusal confirms nothing
nextIndex never goes back:
  replace: [["next_index[other] = min(before, reply[\"length\"])\n            replicate(other)", "pass"]]
  loses: [Replication]
  says: from further back
old entries are committed by counting:
  replace: [["log[last][0] == term and ", ""]]
  loses: [Linearizable]
  says: figure 8
a client waits for an index:
  replace: [["clients.clear()", "pass"]]
  loses: [Linearizable]
  says: answer to another request

# -- The rules of text.md
each node answers from its own copy:
  replace: [["def ask(message):", "def ask(message):\n    return node.reply(message, **apply(message))"]]
  loses: [Replication]
  says: confirms a write before
a follower reads by itself:
  replace:
    - - "def ask(message):"
      - "def ask(message):\n    if role != \"leader\" and message[\"type\"] == \"read\":\n        return node.reply(message, **apply(message))"
  loses: [Replication]
  says: from the shared log
a leader reads by itself:
  replace:
    - - "def ask(message):"
      - "def ask(message):\n    if role == \"leader\" and message[\"type\"] == \"read\" and applied and log[applied][0] == term:\n        return node.reply(message, **apply(message))"
  loses: [Linearizable]
  says: still answers reads
a new leader reads before it has committed:
  replace:
    - - "def ask(message):"
      - "def ask(message):\n    if role == \"leader\" and message[\"type\"] == \"read\" and log[-1][0] < term:\n        return node.reply(message, **apply(message))"
  loses: [Replication]
  says: before it answers
a follower passes nothing on:
  replace: [["elif leader:", "elif False:"]]
  loses: [Replication]
  says: each of its nodes carries out requests
a request happens twice:
  replace: [["if all(request != message for _, request in log):", "if True:"]]
  loses: [Linearizable]
  says: exactly once
copies are found with a set in memory:
  replace:
    - ["node = Node()\nterm", "node, seen = Node(), set()\nterm"]
    - - "if all(request != message for _, request in log):"
      - "if repr(message) not in seen and not seen.add(repr(message)):"
  loses: [Linearizable]
  says: reaches the leader after its crash
copies are found only in the current term:
  replace: [["for _, request in log)", "for its_term, request in log if its_term == term)"]]
  loses: [Linearizable]
  says: in a later term. What finds copies
error 11 for a request in the log:
  replace: [["clients.clear()", "[node.refuse(clients.pop(index), 11) for index in list(clients)]"]]
  loses: [Linearizable]
  says: answers error 11
another error for a missing key:
  replace: [['"code": 20', '"code": 22']]
  loses: [Replication]
  says: must get error 20
cas does not compare:
  replace: [['store[key] != request["from"]', "False"]]
  loses: [Replication]
  says: must get error 22
cas does not set:
  replace: [['request["to" if', 'request["from" if']]
  loses: [Replication]
  says: must change the value
