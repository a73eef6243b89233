title: Two-phase commit
aim: commit on all nodes, or on none
vary:
  one, other, third: [n1, n2, n3]
  txn: [rent, wage, loan, gift, fine]
hints:
  - For each message, ask what its sender has promised with it, and whether it still knows that after a crash.
  - A prepared node never decides by itself. It asks the coordinator again and again, or the coordinator tells it again and again.
  - Save a vote before you send it, and a decision before you tell anybody. After a crash, a coordinator aborts all that it had not decided.
promises:
  commit: A coordinator commits if all nodes vote yes, and aborts after a veto or without a vote (steps 1 and 2).
  veto: &takes-veto A node takes a veto, unless it has voted yes. Then it answers with error 22.
  status: A node shows none for a new transaction. It shows the decision within 10 s, and from then on.
  takes_vetoes: *takes-veto
  not status: A transaction with a veto is never committed.
  in_time: A coordinator answers within 4 s. A node answers veto and status at once, also in a partition.
  known_states: A transaction has one of four states, and is prepared or committed only after its commit request.
  atomic: No two answers may differ in committed and aborted, and a transaction with a veto is never committed.
  stays_final: The states committed and aborted are final.
  remembers: A node that has voted yes is prepared, and then shows the decision. It never shows none again (steps 1 and 2).
  at_once: &at-once A node answers veto and status within 0.2 s, also in a partition.
  settles: &settles Ten seconds after the last fault, no node is prepared, and all nodes show each committed transaction (step 2).
  commits_again: Without a veto or a fault, a transaction must commit (step 1).
silent: A node does not answer, or refuses the request. So this run cannot tell whether its answer would be right.
runs:
  commit:
    script:
      - {do: ask, body: &status {type: status, txn: <<txn>>}, answer: {state: none}}
      - &commits {do: ask, nodes: [<<one>>], body: &commit {type: commit, txn: <<txn>>}, answer: &committed {state: committed}}
      - &everywhere {do: ask, body: *status, answer: *committed, within: 10s}
      - {do: ask, body: &veto {type: veto, txn: <<txn>>}, answer: {type: error, code: 22}}
  veto:
    script:
      - &vetoes {do: ask, nodes: [<<other>>], body: *veto}
      - {do: ask, nodes: [<<other>>], body: *veto, why: *takes-veto}
      - &aborts {do: ask, nodes: [<<one>>], body: *commit, answer: &aborted {state: aborted}}
      - &nowhere {do: ask, body: *status, answer: *committed, fails: true, for: 3s}
      - {do: ask, nodes: [<<other>>], body: *veto, why: *takes-veto, hint: A node that has voted no can still take a veto.}
  own-veto:
    script: [{do: ask, nodes: [<<one>>], body: *veto}, *aborts, *nowhere]
  no-faults:
    requests: request
    last_requests: ask_all
    rule: [known_states, takes_vetoes, atomic, stays_final, settles]
    time_limit: 1s
    rate: 120
    clients: 30
  no-vote:
    rule: in_time
    script:
      - {do: partition, nodes: [<<third>>]}
      - {do: duplicate, rate: 1}
      - {do: ask, nodes: [<<one>>], body: *commit, answer: *aborted, background: true}
      - {do: wait, for: 4s}
      - {do: ask, nodes: [<<one>>], body: *status, answer: *aborted, why: A coordinator that lacks a vote aborts within 4 s (step 2).}
  cut-after-vote:
    rule: [at_once, remembers]
    script:
      # The missing vote of the third node makes the transaction abort. Another node has voted yes by then.
      - {do: partition, nodes: [<<third>>]}
      - {do: ask, nodes: [<<one>>], body: *commit, background: true}
      - {do: wait, for: 0.5s}
      - {do: partition, nodes: [<<other>>]}
      - {do: ask, nodes: [<<other>>], body: *status, times: 3, silent: *at-once}
      - {do: ask, nodes: [<<other>>], body: *veto, answer: {type: error, code: 22}, times: 3, or_end: true}
      - {do: ask, nodes: [<<other>>], body: *status, times: 3, silent: *at-once}
      - {do: wait, for: 4s}
      - {do: heal}
      - {do: wait, for: 10s}
      - {do: ask, body: *status}
  veto-alone:
    rule: at_once
    script:
      - {do: partition, nodes: [<<other>>]}
      - {do: ask, nodes: [<<other>>], body: *status, times: 3, silent: *at-once}
      - {do: ask, nodes: [<<other>>], body: {type: veto, txn: t1}, silent: *at-once}
      - {do: ask, nodes: [<<other>>], body: {type: veto, txn: t2}, silent: *at-once}
      - {do: ask, nodes: [<<other>>], body: {type: veto, txn: t3}, silent: *at-once}
  many-cuts:
    script:
      # The cuts differ in length, so that one of them ends early in a sender's pause.
      - {do: ask, nodes: [<<one>>], body: {type: commit, txn: t1}, background: true}
      - &votes {do: wait, for: 25ms}
      - &cut {do: partition, nodes: [<<other>>]}
      - {do: wait, for: 30s}
      - {do: heal}
      - {do: ask, body: {type: status, txn: t1}, answer: {state: prepared}, fails: true, within: 10s, why: *settles}
      - {do: ask, nodes: [<<one>>], body: {type: commit, txn: t2}, background: true}
      - *votes
      - *cut
      - {do: wait, for: 33s}
      - {do: heal}
      - {do: ask, body: {type: status, txn: t2}, answer: {state: prepared}, fails: true, within: 10s, why: *settles}
      - {do: ask, nodes: [<<one>>], body: {type: commit, txn: t3}, background: true}
      - *votes
      - *cut
      - {do: wait, for: 36s}
      - {do: heal}
      - {do: ask, body: {type: status, txn: t3}, answer: {state: prepared}, fails: true, within: 10s, why: *settles}
      - {do: ask, nodes: [<<one>>], body: {type: commit, txn: t4}, background: true}
      - *votes
      - *cut
      - {do: wait, for: 39s}
      - {do: heal}
      - {do: ask, body: {type: status, txn: t4}, answer: {state: prepared}, fails: true, within: 10s, why: *settles}
      - {do: ask, nodes: [<<one>>], body: {type: commit, txn: t5}, background: true}
      - *votes
      - *cut
      - {do: wait, for: 42s}
      - {do: heal}
      - {do: ask, body: {type: status, txn: t5}, answer: {state: prepared}, fails: true, within: 10s, why: *settles}
      - {do: ask, nodes: [<<one>>], body: {type: commit, txn: t6}, background: true}
      - *votes
      - *cut
      - {do: wait, for: 45s}
      - {do: heal}
      - {do: ask, body: {type: status, txn: t6}, answer: {state: prepared}, fails: true, within: 10s, why: *settles}
  network:
    requests: request
    last_requests: ask_all
    recovery: 10s
    rule: &network-rules [known_states, atomic, stays_final, remembers, settles, in_time, commits_again]
    time_limit: 5s
    rate: 15
    clients: 30
    nemesis: [hold, late-copy, partition-point, one-way, loss, duplicate, latency, clock-skew, lull]
    nemesis_interval: 1.5s
    tries: 2
  long-cuts:
    requests: request
    last_requests: ask_all
    recovery: 10s
    rule: *network-rules
    time_limit: 2s
    rate: 30
    clients: 30
    nemesis: [partition-point, partition, one-way, lull]
    nemesis_interval: 0.3s
    tries: 3
  crash:
    script: [*commits, &kill {do: kill}, &start {do: start}, *everywhere]
  kept-veto:
    script: [*vetoes, *kill, *start, *aborts]
  crash-points:
    # With few kinds of fault, more transactions get as far as their commit.
    requests: request
    last_requests: ask_all
    rule: [known_states, atomic, stays_final, settles]
    time_limit: 4s
    rate: 10
    clients: 24
    nemesis: [crash-point, loss]
    nemesis_interval: 0.15s
  adversary:
    requests: request
    last_requests: ask_all
    recovery: 10s
    rule: [known_states, atomic, stays_final, settles, commits_again]
    time_limit: 3s
    rate: 15
    clients: 24
    nemesis: [crash-point, pause-point, loss, late-copy, latency, hold, clock-skew]
    nemesis_interval: 0.5s
    tries: 2
  search-messages:
    last_requests: ask_all
    rule: &timely [known_states, atomic, stays_final, settles, in_time]
    script:
      - {do: search, faults: [hold, drop, repeat], schedules: 44}
      - &begin {do: send, nodes: [<<one>>], body: *commit, within: 0s}
      - &soon {at: 1.3s, do: send, body: *status, within: 0.1s}
      - &later {at: 7s, do: send, body: *status, within: 0.1s}
      - *later
  search-veto:
    last_requests: ask_all
    rule: *timely
    script:
      - {do: send, nodes: [<<third>>], body: *veto}
      - {do: search, faults: [hold, repeat], schedules: 8}
      - *begin
      - *soon
      - *later
  search-crashes:
    last_requests: ask_all
    rule: [known_states, atomic, stays_final, settles]
    script: [{do: search, faults: [crash, outage], schedules: 34, for: 1.2s}, *begin, *soon, *later]
checks:
  - name: All or none
    points: 2
    conditions:
      - {run: commit}
      - {run: veto, hint: "The coordinator does not wait for each node's vote, or overlooks a no."}
      - {run: own-veto, hint: The coordinator overlooks its own veto.}
      - {run: no-faults}
  - name: A bad network
    points: 3
    after: [All or none]
    conditions:
      - {run: no-vote, hint: "The coordinator has no timeout, does not tell its client, or counts a node's vote twice."}
      - {run: cut-after-vote}
      - {run: veto-alone}
      - {run: search-messages, hint: &late "A late message or copy undoes a decision, or a node decides while a message is still on its way."}
      - {run: search-veto, hint: *late}
      - {run: network}
      - {run: many-cuts, hint: A node pauses for more than 10 s between two tries.}
      - {run: long-cuts, hint: "A prepared node decides by itself after a while, or stops asking."}
  - name: Crashes
    points: 3
    after: [A bad network]
    conditions:
      - {run: crash, hint: A decision is not saved.}
      - {run: kept-veto, hint: A veto is not saved.}
      - {run: search-crashes, hint: &unsaved "A node gives a promise before it has saved it, or does not finish its work after a crash."}
      - {run: crash-points, hint: *unsaved}
      - {run: adversary, hint: *unsaved}
