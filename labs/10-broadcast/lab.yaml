title: Broadcast
aim: get each value everywhere, with few messages
vary:
  one, other: [n1, n2, n3]
  value: 100-999
  short: 1200-1900
  long: 30-40
  later: 5000-6000
  shape: [grid, line, tree2]
hints:
  - Replay the run that fails, and look for a lost message. Who could know that it was lost?
  - Keep for each neighbour the values that it has not confirmed. Pass on only values that are new to you.
  - Send nothing at once. A few times a second, send each neighbour all its unconfirmed values in one message.
promises:
  broadcast: &all-values Each node shows each value once, at the latest 10 s after the last fault (steps 1 to 3).
  read: *all-values
  answered: &at-once A node answers its clients at once, also in a partition (step 3).
  requests: *at-once
  at_once: A node answers its clients within 0.2 s, also in a partition (step 3).
  messages: Gossip must stop when all nodes have a value (step 2).
  messages_per_request: The nodes may send each other 3 messages for each request (step 4).
  spread_s: Each value must be everywhere after 2 s (step 4).
silent: A node does not answer, or refuses the request. So this run cannot tell whether its answer would be right.
runs:
  one-node: {nodes: 1, workload: broadcast, time_limit: 3s}
  one-value:
    nodes: 5
    workload: broadcast
    topology: <<shape>>
    script:
      - &broadcast {do: ask, nodes: [<<one>>], body: {type: broadcast, message: <<value>>}}
      - &everywhere {do: ask, body: {type: read}, answer: {messages: [<<value>>]}, within: 10s}
      - {do: wait, for: 3s}
  alone:
    workload: broadcast
    script:
      - *broadcast
      - *everywhere
      - {at: <<later>>ms, do: partition, nodes: [<<other>>]}
      - do: ask
        nodes: [<<other>>]
        body: {type: read}
        answer: {messages: [<<value>>]}
        silent: *at-once
      - do: ask
        nodes: [<<other>>]
        body: {type: broadcast, message: <<later>>}
        silent: *at-once
  twice:
    workload: broadcast
    script:
      - {do: duplicate, rate: 1}
      - *broadcast
      - {do: wait, for: 2s}
      - {do: ask, body: {type: broadcast, message: <<value>>}}
      - {do: repeat}
      - {do: wait, for: 1s}
      - *everywhere
  short-cut:
    workload: broadcast
    script: [&cut {do: partition, nodes: [<<one>>]}, *broadcast, {at: <<short>>ms, do: heal}, *everywhere]
  long-cut:
    workload: broadcast
    script: [*cut, *broadcast, {at: <<long>>s, do: heal}, *everywhere]
  many-cuts:
    nodes: 2
    workload: broadcast
    script:
      # The cuts differ in length, so that one of them ends early in a sender's pause.
      - {do: find, name: first, any: true, body: {type: read}, answer: {}, within: 2s}
      - &cut-first {do: partition, nodes: [first]}
      - {do: ask, nodes: [first], body: {type: broadcast, message: <<value>>1}}
      - {do: wait, for: 30s}
      - {do: heal}
      - {do: ask, body: {type: read}, answer: {messages: [<<value>>1]}, any_order: true, within: 10s}
      - *cut-first
      - {do: ask, nodes: [first], body: {type: broadcast, message: <<value>>2}}
      - {do: wait, for: 33s}
      - {do: heal}
      - {do: ask, body: {type: read}, answer: {messages: [<<value>>1, <<value>>2]}, any_order: true, within: 10s}
      - *cut-first
      - {do: ask, nodes: [first], body: {type: broadcast, message: <<value>>3}}
      - {do: wait, for: 36s}
      - {do: heal}
      - {do: ask, body: {type: read}, answer: {messages: [<<value>>1, <<value>>2, <<value>>3]}, any_order: true, within: 10s}
      - *cut-first
      - {do: ask, nodes: [first], body: {type: broadcast, message: <<value>>4}}
      - {do: wait, for: 39s}
      - {do: heal}
      - {do: ask, body: {type: read}, answer: {messages: [<<value>>1, <<value>>2, <<value>>3, <<value>>4]}, any_order: true, within: 10s}
      - *cut-first
      - {do: ask, nodes: [first], body: {type: broadcast, message: <<value>>5}}
      - {do: wait, for: 42s}
      - {do: heal}
      - {do: ask, body: {type: read}, answer: {messages: [<<value>>1, <<value>>2, <<value>>3, <<value>>4, <<value>>5]}, any_order: true, within: 10s}
      - *cut-first
      - {do: ask, nodes: [first], body: {type: broadcast, message: <<value>>6}}
      - {do: wait, for: 45s}
      - {do: heal}
      - {do: ask, body: {type: read}, answer: {messages: [<<value>>1, <<value>>2, <<value>>3, <<value>>4, <<value>>5, <<value>>6]}, any_order: true, within: 10s}
  at-once:
    workload: broadcast
    rule: at_once
    script:
      - *cut
      - {do: ask, nodes: [<<one>>], body: {type: broadcast, message: <<value>>}, rising: message, times: 5, silent: *at-once}
      - {do: ask, nodes: [<<one>>], body: {type: read}, times: 5, silent: *at-once}
  apart:
    workload: broadcast
    script:
      - *cut
      - *broadcast
      - {at: 2s, do: ask, nodes: [<<other>>], body: {type: read}, answer: {messages: []}, why: Nodes may talk only with messages.}
  faults:
    nodes: 5
    workload: broadcast
    topology: <<shape>>
    time_limit: 5s
    rate: 10
    nemesis: [partition, partition-point, one-way, loss, duplicate, late-copy, latency, hold, clock-skew, lull]
    nemesis_interval: 1s
    recovery: 10s
    tries: 3
    sizes: [{nodes: 4, rate: 4}, {nodes: 3, rate: 60}]
  busy: {nodes: 5, workload: broadcast, time_limit: 5s, rate: 40, latency: 50ms}
  search-messages:
    workload: broadcast
    topology: line
    script:
      - {do: search, faults: [drop, hold, repeat], schedules: 8, for: 2s}
      - {do: send, nodes: [<<one>>], body: {type: broadcast, message: 1}}
      - {do: send, nodes: [<<other>>], body: {type: broadcast, message: 2}}
      - {at: 1.1s, do: send, nodes: [<<one>>], body: {type: broadcast, message: 3}}
      # An answer that was held until now confirms only the values before this one.
      - {at: 3s, do: send, nodes: [<<one>>], body: {type: broadcast, message: 4}}
checks:
  - name: One node
    points: 1
    conditions:
      - {run: one-node, at_least: {answered: 1}}
  - name: Five nodes
    points: 2
    after: [One node]
    conditions:
      - {run: one-value, without: [flood], at_most: {messages: 1500}, hint: "A node passes on what it knows already, and makes a storm of messages."}
      - {run: one-value, hint: A node does not pass on what it has heard from another node.}
  - name: Partitions and loss
    points: 3
    after: [Five nodes]
    conditions:
      - {run: alone}
      - {run: at-once, hint: A node waits for others or for a timer before it answers.}
      - {run: twice, hint: Messages are not idempotent.}
      - {run: apart}
      - {run: short-cut, hint: A lost message is not sent again.}
      - {run: long-cut, hint: "A sender gives up, or its pauses grow beyond 10 s."}
      - {run: many-cuts, hint: A sender pauses for more than 10 s between two tries.}
      - {run: search-messages, hint: A late answer confirms values that its sender has not got.}
      - {run: faults, at_least: {answered: 1}}
  - name: Few messages
    points: 2
    after: [Partitions and loss]
    conditions:
      - {run: busy, at_least: {answered: 1, requests: 150}}
      - {run: busy, at_most: {messages_per_request: 3}, hint: Each value has a message of its own. One message can carry many values.}
      - {run: busy, at_most: {spread_s: 2}}
