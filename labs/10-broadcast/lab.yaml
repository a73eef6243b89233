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
      - {at: <<later>>ms, do: partition, nodes: [<<other>>]}
      - do: ask
        nodes: [<<other>>]
        body: {type: read}
        answer: {messages: [<<value>>]}
        silent: &own-copy A node that is cut off does not show an old value. It must answer from its own copy.
      - do: ask
        nodes: [<<other>>]
        body: {type: broadcast, message: <<later>>}
        silent: A node that is cut off does not confirm a value. It must answer its clients at once.
  twice:
    workload: broadcast
    script:
      - {do: duplicate, rate: 1}
      - *broadcast
      - {do: wait, for: 2s}
      - {do: repeat}
      - {do: wait, for: 1s}
      - *everywhere
  short-cut:
    workload: broadcast
    script: [&cut {do: partition, nodes: [<<one>>]}, *broadcast, {at: <<short>>ms, do: heal}, *everywhere]
  long-cut:
    workload: broadcast
    script: [*cut, *broadcast, {at: <<long>>s, do: heal}, *everywhere]
  apart:
    workload: broadcast
    script:
      - *cut
      - *broadcast
      - {at: 2s, do: ask, nodes: [<<other>>], body: {type: read}, answer: {messages: []}}
  faults:
    nodes: 5
    workload: broadcast
    topology: <<shape>>
    time_limit: 6s
    rate: 12
    nemesis: [partition, partition-point, one-way, loss, duplicate, late-copy, latency, clock-skew]
    nemesis_interval: 1s
    tries: 2
  busy: {nodes: 5, workload: broadcast, time_limit: 5s, rate: 40, latency: 50ms}
checks:
  - name: One node
    points: 1
    conditions:
      - {why: One node alone does not show all values that it has got., run: one-node, at_least: {answered: 1}}
  - name: Five nodes
    points: 2
    after: [One node]
    conditions:
      - why: One value makes a storm of messages. A node must not pass on what it knows already.
        run: one-value
        without: [flood]
        at_most: {messages: 1500}
      - {why: Not all nodes show a value exactly once., run: one-value}
  - name: Partitions and loss
    points: 3
    after: [Five nodes]
    conditions:
      - {why: *own-copy, run: alone}
      - {why: A value that arrives twice is not shown exactly once. Messages must be idempotent., run: twice}
      - {why: A value gets through a partition. Nodes may talk only with messages., run: apart}
      - {why: A value from a short partition never arrives. A lost message must be sent again., run: short-cut}
      - {why: "A value from a long partition does not arrive within 10 s. Never give up: a partition can last any time.", run: long-cut}
      - {why: Values are missing after many faults., run: faults, at_least: {answered: 1}}
  - name: Few messages
    points: 2
    after: [Partitions and loss]
    conditions:
      - {why: Values are missing under load., run: busy, at_least: {answered: 1, requests: 150}}
      - {why: The nodes send too many messages. One message can carry many values., run: busy, at_most: {messages_per_request: 3}}
      - {why: Values take too long to spread., run: busy, at_most: {spread_s: 2}}
