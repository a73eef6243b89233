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
promises:
  echo: A node answers echo with the value that it has got (step 1).
  generate: &unique Every id must be unique (step 2).
  unique-ids: *unique
  text_or_number: An id is a text or a number (step 2).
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
  form: {nodes: 1, rule: text_or_number, script: [{do: ask, body: *generate}]}
  in-turn:
    script:
      - {do: ask, nodes: [<<one>>], body: *generate, unique: id}
      - {at: <<later>>ms, do: ask, nodes: [<<other>>], body: *generate, unique: id}
  together:
    nodes: 17
    script:
      - {do: ask, body: *generate, unique: id}
      - {do: ask, body: *generate, unique: id, times: 20, hint: "Too few random bits, or parts of an id that run into each other, as n1 + 11 and n11 + 1 do."}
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
      - {do: ask, body: *generate, unique: id, times: <<before>>, silent: &cut-off A node must give ids also while it is cut off (step 2).}
      - {do: ask, nodes: [<<one>>], body: *generate, unique: id, times: <<many>>, silent: *cut-off}
      - {do: kill}
      - {do: wait, for: 50ms}
      - {do: start}
      - {do: ask, body: *generate, within: 10s, silent: A node that starts again in a partition must give ids there (step 2).}
  crash:
    script:
      - &some {do: ask, body: *generate, unique: id, times: <<before>>}
      - {do: kill, nodes: [<<one>>]}
      - {do: start}
      - *some
      - {do: kill}
      - {do: start}
      - *some
  crash-in-partition:
    script:
      - *some
      - {do: partition, nodes: [<<one>>]}
      - {do: kill, nodes: [<<one>>]}
      - {do: wait, for: 50ms}
      - {do: start}
      # A node that is silent here has lost its point in the run `partition`.
      - {do: ask, body: *generate, within: 10s, or_end: true}
      - *some
  many-lives:
    nodes: 11
    script:
      # Without a separator, the eleventh life of n1 repeats ids of its first one, or of n11.
      [
        {do: find, name: first, any: true, body: *generate, answer: {}, within: 2s},
        {do: ask, body: *generate, unique: id, times: 13},
        &die {do: kill, nodes: [first]}, &down {do: wait, for: 50ms}, &return {do: start},
        &three {do: ask, nodes: [first], body: *generate, unique: id, times: 3},
        *die, *down, *return, *three, *die, *down, *return, *three,
        *die, *down, *return, *three, *die, *down, *return, *three,
        *die, *down, *return, *three, *die, *down, *return, *three,
        *die, *down, *return, *three, *die, *down, *return, *three,
        *die, *down, *return, *three, *die, *down, *return, *three,
      ]
  adversary:
    workload: unique-ids
    time_limit: 3s
    rate: 60
    clients: 60
    nemesis: [crash-point, pause-point, partition, clock-skew, lull]
    nemesis_interval: 0.3s
    recovery: 10s
    tries: 3
    sizes: [{nodes: 1, rate: 150}, {nodes: 2}]
  search-crashes:
    nodes: 1
    workload: unique-ids
    script:
      - {do: search, faults: [crash], schedules: 10}
      - &next {do: send, body: *generate}
      - &restarted {do: wait, for: 50ms}
      - *next
      - *restarted
      - *next
      - *restarted
      - *next
checks:
  - name: Echo
    points: 1
    conditions:
      - {run: echo}
  - name: No id twice
    points: 2
    after: [Echo]
    conditions:
      - {run: one-node, hint: The id has no part that changes with each request.}
      - {run: form, hint: A tuple becomes a list in JSON.}
      - {run: in-turn, hint: Each node counts for itself.}
      - {run: together, hint: The id is a time. A clock does not keep nodes apart.}
      - {run: many, hint: "Too few random bits, a coarse clock, or a small range for each node."}
  - name: In a partition
    points: 1
    after: [No id twice]
    conditions:
      - {run: partition}
  - name: After a crash
    points: 1
    after: [No id twice]
    conditions:
      - {run: crash, hint: "The id relies on memory, which begins anew at each start."}
      - {run: long-life, hint: "Each life has a fixed range of ids, but a life can last any time."}
      - {run: many-lives, hint: "The parts of an id run into each other, as 1 + 11 and 11 + 1 do."}
      - {run: crash-in-partition, hint: "A node learns from the others where to go on, and guesses if it hears nobody."}
      - {run: search-crashes, hint: "A node answers before it saves, or saves too little for a second crash."}
      - {run: adversary, hint: "A node answers before it saves, or the parts of an id run into each other."}
