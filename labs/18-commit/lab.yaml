title: Two-phase commit
aim: commit on all nodes, or on none
vary:
  one, other, third: [n1, n2, n3]
  txn: [rent, wage, loan, gift, fine]
hints:
  - For each message, ask what its sender has promised with it, and whether it still knows that after a crash.
  - A prepared node never decides by itself. It asks the coordinator again and again, or the coordinator tells it again and again.
  - Save a vote before you send it, and a decision before you tell anybody. After a crash, a coordinator aborts all that it had not decided.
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
      - &vetoes {do: ask, nodes: [<<other>>], body: *veto, times: 2}
      - &aborts {do: ask, nodes: [<<one>>], body: *commit, answer: &aborted {state: aborted}}
      - &nowhere {do: ask, body: *status, answer: *committed, fails: true, for: 3s}
  own-veto:
    script: [{do: ask, nodes: [<<one>>], body: *veto}, *aborts, *nowhere]
  no-vote:
    rule: is_answered
    script:
      - {do: partition, nodes: [<<third>>]}
      - {do: duplicate, rate: 1}
      - {do: ask, nodes: [<<one>>], body: *commit, answer: *aborted, background: true}
      - {do: wait, for: 4s}
      - {do: ask, nodes: [<<one>>], body: *status, answer: *aborted}
  copies:
    script:
      # The coordinator's messages come again, the oldest last. The nodes are asked before they can ask it.
      - *commits
      - *everywhere
      - {do: repeat, nodes: [<<one>>]}
      - {do: ask, body: *status, answer: *committed}
  network:
    time_limit: 6s
    rate: 15
    clients: 30
    requests: request
    last_requests: ask_all
    rule: atomic
    nemesis: [late-copy, partition-point, one-way, loss, duplicate, latency, clock-skew]
    nemesis_interval: 1.5s
    tries: 5
  long-cuts:
    time_limit: 40s
    rate: 2
    clients: 9
    requests: request
    last_requests: ask_all
    rule: atomic
    nemesis: [partition-point]
    nemesis_interval: 12s
    tries: 4
  crash:
    script: [*commits, &kill {do: kill}, &start {do: start}, *everywhere]
  kept-veto:
    script: [*vetoes, *kill, *start, *aborts]
  adversary:
    time_limit: 6s
    rate: 15
    clients: 24
    requests: request
    last_requests: ask_all
    rule: atomic
    nemesis: [crash-point, pause-point, loss, late-copy, latency, clock-skew]
    nemesis_interval: 0.5s
    tries: 6
checks:
  - name: All or none
    points: 2
    conditions:
      - {why: "Without a fault or a veto, not all nodes commit, or a veto is taken after the commit.", run: commit}
      - {why: A transaction is not aborted after a veto. Each node must vote., run: veto}
      - {why: A coordinator commits against its own veto. It takes part like the others., run: own-veto}
  - name: A bad network
    points: 3
    after: [All or none]
    conditions:
      - {why: A coordinator lacks a vote and does not abort within 4 s. It must tell its client. Each node's vote counts once., run: no-vote}
      - {why: A late copy of a message undoes a decision. A decision is final., run: copies}
      - {why: "With lost and late messages, nodes differ or stay prepared. A decision must be sent again, and is final.", run: network}
      - {why: Nodes differ after a long partition. A prepared node must never decide by itself., run: long-cuts}
  - name: Crashes
    points: 3
    after: [A bad network]
    conditions:
      - {why: A commit is forgotten when all nodes crash., run: crash}
      - {why: A veto is forgotten in a crash., run: kept-veto}
      - {why: "After a crash at a bad moment, nodes differ or stay prepared. Save each promise before you give it.", run: adversary}
