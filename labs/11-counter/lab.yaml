title: Counter
aim: merge copies, where overwriting loses
vary:
  one, other: [n1, n2, n3]
  # <<amount>>00 and <<more>> add up to <<amount>><<more>>.
  amount, more: 10-99
  long: 20-30
  start: 500-1500
hints:
  - Two nodes show 5 and 7. What is the right sum? What would you have to know to say it?
  - Let each node count only its own additions, and tell the others. The value is the sum of all these counts.
  - Keep two numbers for each node, all that it has added and all that it has subtracted. Both only grow, so the larger one is newer.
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
      - {do: ask, nodes: [<<one>>], body: {type: add, delta: <<amount>>00}, silent: A node that is cut off confirms no addition. It must not need another node.}
      - {do: ask, nodes: [<<other>>], body: *more}
      - {at: <<long>>s, do: heal}
      - *both
  faults:
    workload: pn-counter
    time_limit: 8s
    rate: 10
    script: [{do: loss, rate: 0.2}, {at: <<start>>ms, do: partition, nodes: [<<other>>]}, {at: 8s, do: heal}]
  crash:
    script: [{do: partition, nodes: [<<one>>]}, *add, {do: kill}, {do: start}, {do: heal}, *agree]
  last-words:
    script: [{do: halt, nodes: [<<one>>]}, {do: ask, nodes: [<<one>>], body: {type: add, delta: <<amount>>00}, or_end: true}, {do: kill}, {do: start}, *agree]
  restart:
    script: [*add, *agree, {do: kill, nodes: [<<other>>]}, {do: start}, *agree, {do: kill}, {do: start}, *add-more, *both]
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
    time_limit: 6s
    rate: 15
    clients: 30
    nemesis: [crash-point, crash, pause-point, partition, one-way, loss, late-copy, latency, clock-skew]
    nemesis_interval: 1s
    tries: 5
checks:
  - name: The right sum
    points: 2
    conditions:
      - {why: An addition on one node does not show on all., run: spread}
      - {why: Additions on different nodes overwrite each other. Each of them must count., run: together}
      - {why: A subtraction is lost. The larger number is not always the newer one., run: subtract}
  - name: A bad network
    points: 2
    after: [The right sum]
    conditions:
      - {why: A message that arrives twice counts twice., run: twice}
      - {why: An old message that arrives late undoes a newer one. The order of merges must mean nothing., run: late}
      - {why: An addition from a long partition does not show within 10 s. A lost message must be sent again., run: long-cut}
      - {why: "After a partition, the sum is wrong, or a node has not answered meanwhile.", run: faults, at_least: {answered: 1}}
  - name: Crashes
    points: 2
    after: [A bad network]
    conditions:
      - {why: An addition was confirmed and then lost in a crash. Save it before you answer., run: crash}
      - {why: A node dies right after add_ok and loses the addition. Save first and then answer., run: last-words}
      - {why: "After a restart, the sum is wrong. A node must get back what the others have added, and go on with its own count.", run: restart}
      - {why: "The others ignore what a node adds after its restart. They still know its old state, so the new one must count as newer.", run: one-restart}
      - {why: The sum is wrong after several crashes. A node can die right after any message or save., run: crashes}
