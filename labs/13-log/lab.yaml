title: Replicated log
aim: agree on an order with compare-and-set
vary:
  one, other: [n1, n2, n3]
  key, second_key: [orders, visits, prices, alarms]
  high: 3-5
  low: 1-2
  moment: 2000-4000
  first, second: 100-999
hints:
  - Keep nothing in the node. If all is in lin-kv, a crash loses nothing, and all nodes see the same.
  - Between your read and your write, another node can write. cas tells you if that has happened.
  - Keep each log as one list. Read it, append, cas; if the cas fails, begin again. Do the same with max for committed offsets.
promises:
  send: The messages of a key get the offsets 0, 1, 2 ..., and no offset is given twice.
  poll: A poll shows the confirmed messages of all keys that it names, from the given offsets on.
  commit_offsets: A node answers commit_offsets with commit_offsets_ok.
  list_committed_offsets: &highest Each node lists the highest offset that was committed for a key. It never goes backwards.
  commits_stay: *highest
  kafka: All nodes show one log for each key, which has each message once and in order, at the offset of its send_ok.
  no_holes: A log has no holes.
  keeps_first: A log only grows, so a poll from offset 0 begins with its first message.
  shows_all: Ten seconds after the last fault, polls show every confirmed message (step 5).
  answered: The nodes carry out all four kinds of request, also for many clients (step 4).
silent: A node does not answer, or refuses the request. So this run cannot tell whether its answer would be right.
runs:
  one-node:
    services: true
    script:
      - &first {do: ask, nodes: [<<one>>], body: {type: send, key: <<key>>, msg: <<first>>}, answer: {offset: 0}}
      - {at: 1s, do: ask, nodes: [<<one>>], body: &second {type: send, key: <<key>>, msg: <<second>>}, answer: {offset: 1}}
      - {at: 2s, do: ask, nodes: [<<one>>], body: {type: poll, offsets: {<<key>>: 1}}, answer: {msgs: {<<key>>: [[1, <<second>>]]}}}
  two-keys:
    services: true
    script:
      - {do: ask, nodes: [<<one>>], body: {type: poll, offsets: {<<key>>: 0}}}
      - *first
      - &other-key {do: ask, nodes: [<<one>>], body: {type: send, key: <<second_key>>, msg: <<second>>}, answer: {offset: 0}}
      - do: ask
        nodes: [<<one>>]
        body: {type: poll, offsets: {<<key>>: 0, <<second_key>>: 0}}
        answer: {msgs: {<<key>>: [[0, <<first>>]], <<second_key>>: [[0, <<second>>]]}}
        within: 5s
  crash:
    services: true
    script:
      - *first
      - {do: kill}
      - {do: start}
      - {do: ask, nodes: [<<one>>], body: {type: poll, offsets: {<<key>>: 0}}, answer: {msgs: {<<key>>: [[0, <<first>>]]}}, within: 5s}
  in-turn:
    services: true
    script:
      - *first
      - {do: ask, nodes: [<<other>>], body: *second, answer: {offset: 1}}
      - {do: ask, body: {type: poll, offsets: {<<key>>: 1}}, answer: {msgs: {<<key>>: [[1, <<second>>]]}}, within: 5s}
  together:
    services: true
    script:
      - {do: ask, body: *second, unique: offset, times: 3}
  busy:
    services: true
    workload: kafka
    time_limit: 6s
    rate: 40
    script: [{at: <<moment>>ms, do: kill, nodes: [<<one>>]}, {do: start}]
  adversary:
    services: true
    workload: kafka
    rule: [no_holes, shows_all]
    time_limit: 4s
    rate: 25
    clients: 30
    nemesis: [crash-point, pause-point, latency, hold, clock-skew, lull]
    nemesis_interval: 0.5s
    recovery: 10s
    tries: 3
    sizes: [{rate: 60, clients: 45}]
  slow-store:
    services: true
    workload: kafka
    rule: commits_stay
    time_limit: 4s
    rate: 50
    clients: 15
    nemesis: [hold, pause-point, latency, clock-skew, lull]
    nemesis_interval: 0.5s
    tries: 4
  commit:
    services: true
    script:
      - &sent {do: ask, body: *second, times: 2}
      - &commit {do: ask, nodes: [<<one>>], body: {type: commit_offsets, offsets: {<<key>>: <<high>>}}}
      - {do: kill}
      - {do: start}
      - &listed {do: ask, body: {type: list_committed_offsets, keys: [<<key>>]}, answer: {offsets: {<<key>>: <<high>>}}}
  late-commit:
    services: true
    script: [*sent, *commit, &low {do: ask, nodes: [<<other>>], body: {type: commit_offsets, offsets: {<<key>>: <<low>>}}}, *listed]
  commits-together:
    services: true
    script:
      - *sent
      - {do: ask, nodes: [<<one>>], body: {type: commit_offsets, offsets: {<<key>>: <<high>>}}, background: true}
      - *low
      - {do: wait, for: 2s}
      - *listed
  commit-that-loses:
    services: true
    script:
      - *sent
      - {do: ask, nodes: [<<other>>], body: {type: commit_offsets, offsets: {<<key>>: <<low>>}}, background: true}
      - *commit
      - *listed
  commit-two-keys:
    services: true
    script:
      - *sent
      - *other-key
      - {do: ask, nodes: [<<one>>], body: {type: commit_offsets, offsets: {<<key>>: <<low>>, <<second_key>>: 0}}}
      - *commit
      - do: ask
        body: {type: list_committed_offsets, keys: [<<key>>, <<second_key>>]}
        answer: {offsets: {<<key>>: <<high>>, <<second_key>>: 0}}
  mixed-commit:
    services: true
    script:
      # Each commit is ahead for one key, and behind for the other. One offset has more digits.
      - {do: ask, nodes: [<<one>>], body: *second, times: 13}
      - {do: ask, nodes: [<<one>>], body: {type: send, key: <<second_key>>, msg: <<first>>}, times: 13}
      - {do: ask, nodes: [<<one>>], body: {type: commit_offsets, offsets: {<<key>>: <<high>>, <<second_key>>: <<high>>}}}
      - {do: ask, nodes: [<<other>>], body: {type: commit_offsets, offsets: {<<key>>: 1<<low>>, <<second_key>>: <<low>>}}}
      - {do: ask, body: &list-both {type: list_committed_offsets, keys: [<<key>>, <<second_key>>]}, answer: {offsets: {<<key>>: 1<<low>>, <<second_key>>: <<high>>}}}
      - {do: ask, nodes: [<<one>>], body: {type: commit_offsets, offsets: {<<key>>: <<high>>, <<second_key>>: 1<<low>>}}}
      - {do: ask, body: *list-both, answer: {offsets: {<<key>>: 1<<low>>, <<second_key>>: 1<<low>>}}}
  long-log:
    services: true
    rule: keeps_first
    script:
      - *first
      - {do: ask, nodes: [<<one>>], body: *second, times: 130}
      - {do: wait, for: 10s}
      - {do: ask, body: {type: poll, offsets: {<<key>>: 0}}}
  search-sends:
    services: true
    workload: kafka
    rule: [no_holes, shows_all]
    script:
      - {do: search, faults: [hold, crash], schedules: 18, for: 1s}
      - {do: send, nodes: [<<one>>], body: {type: send, key: <<key>>, msg: 1}, within: 0s}
      - {do: send, nodes: [<<other>>], body: {type: send, key: <<key>>, msg: 2}}
      - {at: 2s, do: send, nodes: [<<one>>], body: {type: send, key: <<key>>, msg: 3}}
      - {at: 4s, do: send, body: {type: poll, offsets: {<<key>>: 0}}}
checks:
  - name: One node
    points: 1
    conditions:
      - {run: one-node}
      - {run: two-keys, hint: "All keys share one log, or a poll stops after its first key."}
  - name: Confirmed means kept
    points: 2
    after: [One node]
    conditions:
      - {run: crash, hint: A message is confirmed before it is in lin-kv.}
  - name: One order for all
    points: 3
    after: [Confirmed means kept]
    conditions:
      - {run: in-turn, hint: Each node counts offsets for itself.}
      - {run: together, hint: "Read and write are two steps, and another node can write between them."}
  - name: Committed offsets
    points: 2
    after: [One order for all]
    conditions:
      - {run: commit, hint: The committed offsets are not shared in lin-kv.}
      - {run: late-commit, hint: A late commit undoes a newer one.}
      - {run: commits-together, hint: Another node can write between your read and your write.}
      - {run: commit-that-loses, hint: A cas that fails has written nothing.}
      - {run: commit-two-keys, hint: A commit of one key changes or forgets the others.}
      - {run: mixed-commit, hint: "Each key of a commit must be compared by itself, and as a number."}
      - {run: slow-store, without: [broken rule]}
  - name: No holes
    points: 1
    after: [One order for all]
    conditions:
      - {run: busy, without: [], at_least: {answered: 0.8}}
      - {run: busy, without: [lost message, skipped message]}
      - {run: long-log, hint: A long log loses its old messages.}
      - {run: search-sends, without: [lost message, skipped message, broken rule], hint: &two-steps "A send takes its offset and stores its message in two steps, and can stop between them."}
      - {run: adversary, without: [lost message, skipped message, broken rule], hint: *two-steps}
  - name: Each message once, in order
    points: 1
    after: [No holes]
    conditions:
      - {run: busy, without: &disorder [two messages, doubled message, backwards, invented value, no answer]}
      - {run: search-sends, without: *disorder}
      - {run: adversary, without: *disorder}
      - {run: slow-store, without: *disorder}
