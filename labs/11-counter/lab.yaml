title: Counter
aim: merge copies, where overwriting loses
vary:
  one, other: [n1, n2, n3]
  # <<amount>>00 and <<more>> add up to <<amount>><<more>>.
  amount, more: 10-99
  long: 20-30
hints:
  - Two nodes show 5 and 7. What is the right sum? What would you have to know to say it?
  - Let each node count only its own additions, and tell the others. The value is the sum of all these counts.
  - Keep two numbers for each node, all that it has added and all that it has subtracted. Both only grow, so the larger one is newer.
promises:
  add: A node answers add with add_ok.
  read: &exact All nodes show the exact sum 10 s after the last fault and the last addition.
  pn-counter: *exact
  same_sum: *exact
  answered: &anywhere A client can add and read on any node, also in a partition.
silent: A node does not answer, or refuses the request. So this run cannot tell whether its answer would be right.
runs:
  spread:
    script:
      - &add {do: ask, nodes: [<<one>>], body: {type: add, delta: <<amount>>00}}
      - &agree {do: ask, body: {type: read}, answer: {value: <<amount>>00}, within: 10s}
  together:
    script:
      - {do: ask, nodes: [<<other>>], body: &more {type: add, delta: <<more>>}, background: true}
      - *add
      - &both {do: ask, body: {type: read}, answer: {value: <<amount>><<more>>}, within: 10s}
  subtract:
    script:
      - *add
      - *agree
      - {do: ask, nodes: [<<one>>], body: {type: add, delta: -<<amount>>00}, times: 2}
      - {do: ask, body: {type: read}, answer: {value: -<<amount>>00}, within: 10s}
  twice:
    script: [{do: duplicate, rate: 1}, *add, {do: wait, for: 5s}, *agree]
  late:
    script:
      - *add
      - *agree
      - &add-more {do: ask, nodes: [<<one>>], body: *more}
      - *both
      - {do: repeat}
      - *both
  long-cut:
    script:
      - {do: partition, nodes: [<<one>>]}
      - {do: ask, nodes: [<<one>>], body: {type: add, delta: <<amount>>00}, silent: *anywhere}
      - {do: ask, nodes: [<<other>>], body: *more}
      - {at: <<long>>s, do: heal}
      - *both
  many-cuts:
    script:
      # The cuts differ in length, so that one of them ends early in a sender's pause.
      - *add-more
      - &cut {do: partition, nodes: [<<one>>]}
      - *add
      - {do: wait, for: 30s}
      - {do: heal}
      - *both
      - *cut
      - &take {do: ask, nodes: [<<one>>], body: {type: add, delta: -<<amount>>00}}
      - {do: wait, for: 33s}
      - {do: heal}
      - &more-only {do: ask, body: {type: read}, answer: {value: <<more>>}, within: 10s}
      - *cut
      - *add
      - {do: wait, for: 36s}
      - {do: heal}
      - *both
      - *cut
      - *take
      - {do: wait, for: 39s}
      - {do: heal}
      - *more-only
      - *cut
      - *add
      - {do: wait, for: 42s}
      - {do: heal}
      - *both
      - *cut
      - *take
      - {do: wait, for: 45s}
      - {do: heal}
      - *more-only
  faults:
    workload: pn-counter
    time_limit: 5s
    rate: 12
    nemesis: [partition, partition-point, one-way, loss, duplicate, late-copy, latency, hold, clock-skew, lull]
    nemesis_interval: 1s
    recovery: 10s
    tries: 3
    sizes: [{rate: 4}, {rate: 60}]
  crash:
    script: [{do: partition, nodes: [<<one>>]}, *add, {do: kill}, {do: start}, {do: heal}, *agree]
  restart:
    script: [*add, *agree, {do: kill, nodes: [<<other>>]}, {do: start}, *agree, {do: kill}, {do: start}, *add-more, *both]
  restart-alone:
    script:
      - *add
      - *agree
      - *cut
      - {do: kill}
      - {do: start}
      - {do: ask, nodes: [<<one>>], body: {type: read}, within: 10s, silent: &alone "A client can add and read in a partition, also on a node that has started again there."}
      - {do: ask, nodes: [<<one>>], body: *more, silent: *alone}
      - {do: heal}
      - *both
  one-restart:
    script:
      - {do: ask, nodes: [<<one>>], body: {type: add, delta: <<amount>>}, times: 100}
      - *agree
      - {do: kill, nodes: [<<one>>]}
      - {do: start}
      - *add-more
      - *both
  crashes:
    workload: pn-counter
    rule: same_sum
    time_limit: 5s
    rate: 15
    clients: 30
    nemesis: [crash-point, crash, pause-point, partition, one-way, loss, late-copy, latency, hold, clock-skew, lull]
    nemesis_interval: 1s
    recovery: 10s
    tries: 5
  rare-requests:
    # Crashes come more often than additions, so the next addition seldom repairs what a crash has lost.
    workload: pn-counter
    rule: same_sum
    time_limit: 20s
    rate: 0.5
    clients: 30
    nemesis: [crash-point]
    nemesis_interval: 1s
    recovery: 10s
    tries: 6
  search-crashes:
    workload: pn-counter
    rule: same_sum
    script:
      - {do: search, faults: [crash], schedules: 14, for: 2s}
      - {do: send, nodes: [<<one>>], body: {type: add, delta: <<amount>>00}}
      - {do: send, nodes: [<<other>>], body: {type: add, delta: -1}}
      - {at: 1.1s, do: send, nodes: [<<one>>], body: *more}
      - {do: wait, for: 1.5s}
checks:
  - name: The right sum
    points: 2
    conditions:
      - {run: spread, hint: "A node does not tell the others, or too seldom."}
      - {run: together, hint: Additions on different nodes overwrite each other.}
      - {run: subtract, hint: "The larger number is not always the newer one, and a sum can be negative."}
  - name: A bad network
    points: 2
    after: [The right sum]
    conditions:
      - {run: twice, hint: A message that arrives twice counts twice.}
      - {run: late, hint: An old message undoes a newer one. The order of merges must mean nothing.}
      - {run: long-cut, hint: A lost message is not sent again.}
      - {run: many-cuts, hint: A node pauses for more than 10 s between two tries.}
      - {run: faults, at_least: {answered: 1}}
  - name: Crashes
    points: 2
    after: [A bad network]
    conditions:
      - {run: crash, hint: An addition is not saved before its answer.}
      - {run: restart, hint: "A node does not get back what the others have added, or does not go on with its own count."}
      - {run: restart-alone}
      - {run: one-restart, hint: "The others still know a node's old state, and take it for newer than the state after the restart."}
      - {run: search-crashes, hint: &unsaved A node tells or confirms something that it has not saved.}
      - {run: crashes, hint: *unsaved}
      - {run: rare-requests, hint: *unsaved}
