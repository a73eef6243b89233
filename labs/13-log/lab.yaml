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
    rate: 20
    script: [{at: <<moment>>ms, do: kill, nodes: [<<one>>]}, {do: start}]
  adversary:
    services: true
    workload: kafka
    time_limit: 4s
    rate: 25
    clients: 30
    nemesis: [crash-point, pause-point, latency, clock-skew]
    nemesis_interval: 0.5s
    tries: 4
    rule: no_holes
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
checks:
  - name: One node
    points: 1
    conditions:
      - {why: One node alone does not number and show its messages., run: one-node}
      - {why: "Each key needs a log of its own, and a poll must show all keys that it names.", run: two-keys}
  - name: Confirmed means kept
    points: 2
    after: [One node]
    conditions:
      - {why: A message was confirmed before it was kept. A crash has taken it., run: crash}
  - name: One order for all
    points: 3
    after: [Confirmed means kept]
    conditions:
      - {why: Each node counts offsets for itself. All must share one log., run: in-turn}
      - {why: Nodes that append at the same moment do not each get an offset of their own. Read and write are two steps., run: together}
  - name: Committed offsets
    points: 2
    after: [One order for all]
    conditions:
      - {why: A committed offset does not show on all nodes after a crash., run: commit}
      - {why: A committed offset goes backwards. A late commit must not undo a newer one., run: late-commit}
      - {why: "Of two commits at the same moment, the lower one wins. Another node can write between your read and your write.", run: commits-together}
      - {why: "Of two commits at the same moment, the higher one is confirmed and not kept. A cas that fails has written nothing.", run: commit-that-loses}
      - {why: "Each key needs a committed offset of its own, and a request can name several keys.", run: commit-two-keys}
  - name: No holes
    points: 1
    after: [One order for all]
    conditions:
      - {why: The nodes refuse many requests under load. They need all four kinds., run: busy, without: [], at_least: {answered: 0.8}}
      - {why: A reader misses a message. A poll must leave no holes., run: busy, without: [lost message, skipped message]}
      - why: A reader misses a message when a node is slow or dies between two of its requests. A poll must leave no holes.
        run: adversary
        without: [lost message, skipped message, broken rule]
  - name: Each message once, in order
    points: 1
    after: [No holes]
    conditions:
      - {why: "A message comes twice or out of order, or a node does not answer at the end.", run: busy}
      - {why: "When nodes are slow or die, a message comes twice or out of order, or a node does not answer at the end.", run: adversary}
