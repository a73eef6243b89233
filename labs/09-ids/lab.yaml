title: Unique ids
aim: name things without asking anybody
vary:
  one, other: [n1, n2, n3]
  word: [apple, pear, plum, cherry, mango]
  before: 3-20
  many: 1025-1100
  later: 1500-3000
  number: 1000-9999
hints:
  - What does a node know that no other node knows? And what does it still know after a crash?
  - The name of the node keeps nodes apart. A counter keeps requests apart. Something must keep the lives of one node apart.
  - Count the starts in a file, and join three parts to an id - node, start and counter. Or take 128 random bits.
silent: A node does not answer, or refuses the request. So this run cannot tell whether its answer would be right.
runs:
  echo:
    nodes: 1
    script:
      - {do: ask, body: {type: echo, echo: <<word>>-<<number>>}, answer: {echo: <<word>>-<<number>>}}
      - {do: ask, body: {type: echo, echo: <<number>>}, answer: {echo: <<number>>}}
  one-node:
    nodes: 1
    script:
      - {do: ask, body: &generate {type: generate}, unique: id, for: 1s}
  in-turn:
    script:
      - {do: ask, nodes: [<<one>>], body: *generate, unique: id}
      - {at: <<later>>ms, do: ask, nodes: [<<other>>], body: *generate, unique: id}
  together:
    script:
      - {do: ask, body: *generate, unique: id}
  many:
    script:
      - &many {do: ask, body: *generate, unique: id, times: <<many>>}
  long-life:
    nodes: 1
    script: [*many, {do: kill}, {do: start}, {do: ask, body: *generate, unique: id, times: 300}]
  partition:
    script:
      - {do: partition, nodes: [<<one>>]}
      - {do: partition, nodes: [<<other>>]}
      - {do: ask, body: *generate, unique: id, times: <<before>>, silent: A node that is cut off gives no new ids. It must not need another node.}
  crash:
    script:
      - &some {do: ask, body: *generate, unique: id, times: <<before>>}
      - {do: kill, nodes: [<<one>>]}
      - {do: start}
      - *some
      - {do: kill}
      - {do: start}
      - *some
  adversary:
    workload: unique-ids
    time_limit: 4s
    rate: 60
    clients: 60
    nemesis: [crash-point, pause-point, partition, clock-skew]
    nemesis_interval: 0.3s
    tries: 2
checks:
  - name: Echo
    points: 1
    conditions:
      - {why: The node does not send back what it gets., run: echo}
  - name: No id twice
    points: 2
    after: [Echo]
    conditions:
      - {why: One node alone does not give a new id for each request., run: one-node}
      - {why: "Two nodes give the same id, although they are asked at different times. Each counts for itself.", run: in-turn}
      - {why: Nodes that are asked at the same moment give the same id. A clock does not keep them apart., run: together}
      - {why: "Among 3,000 quick requests, an id comes twice. Too few random bits do that, a coarse clock, or a small range for each node.", run: many}
  - name: In a partition
    points: 1
    after: [No id twice]
    conditions:
      - {why: Nodes that do not hear each other give the same id., run: partition}
  - name: After a crash
    points: 1
    after: [No id twice]
    conditions:
      - {why: A node gives old ids again after a crash. Its memory begins anew at each start., run: crash}
      - {why: A node that has given many ids gives some of them again after a crash. A life can last any time., run: long-life}
      - {why: An id comes twice when nodes crash at a bad moment. A node can die right after any answer., run: adversary}
