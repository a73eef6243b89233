title: Causal broadcast
aim: show no answer before its question
vary:
  one, other, third: [n1, n2, n3]
  question, answer: [apple, pear, plum, cherry, mango]
  long: 20-30
hints:
  - Send with each post how many posts of each node its author showed. What can the receiver conclude from that?
  - A post may be shown if it is the next one of its author, and no other number of its clock is larger than yours.
  - After you show a post, look at all waiting ones again. A happened before B if no number of A's clock is larger than B's.
silent: A node does not answer, or refuses the request. So this run cannot tell whether its answer would be right.
runs:
  long-cut:
    script:
      - &cut {do: partition, nodes: [<<one>>]}
      - &question {do: ask, nodes: [<<one>>], body: {type: post, text: <<question>>}}
      - {at: <<long>>s, do: heal}
      - {do: ask, body: &read {type: read}, answer: &asked {texts: [<<question>>]}, within: 10s}
  spread:
    time_limit: 5s
    rate: 12
    requests: post_or_read
    last_requests: last_read
    rule: everywhere
    nemesis: &all-faults [partition, partition-point, one-way, loss, duplicate, late-copy, latency, clock-skew]
    nemesis_interval: 1s
  answer-first:
    script:
      - {do: partition, nodes: [<<third>>]}
      - *question
      - {do: ask, nodes: [<<other>>], body: *read, answer: *asked, within: 10s}
      - {do: heal}
      - {do: partition, nodes: [<<one>>]}
      - &answer {do: ask, nodes: [<<other>>], body: {type: post, text: <<answer>>}}
      - {do: ask, nodes: [<<third>>], body: *read, answer: {texts: [<<answer>>]}, fails: true, for: 5s}
      - {do: heal}
      - {do: ask, body: *read, answer: &both {texts: [<<question>>, <<answer>>]}, within: 10s}
  adversary:
    nodes: 4
    time_limit: 5s
    rate: 15
    requests: post_or_read
    last_requests: last_read
    rule: causal
    nemesis: *all-faults
    nemesis_interval: 1s
    tries: 4
  concurrent:
    script:
      - *cut
      - *question
      - *answer
      - {do: ask, nodes: [<<other>>], body: {type: post, text: later}}
      - {do: heal}
      - {do: wait, for: 10s}
      - {do: ask, body: {type: compare, a: <<question>>, b: later}, answer: {order: concurrent}}
  waiting-post:
    rule: compares
    script:
      # The third node has the answer without its question, so it shows neither when it takes a post.
      - {do: partition, nodes: [<<third>>]}
      - *question
      - {do: ask, nodes: [<<other>>], body: *read, answer: *asked, within: 10s}
      - {do: heal}
      - *cut
      - *answer
      - {do: wait, for: 3s}
      - {do: ask, nodes: [<<third>>], body: {type: post, text: later}}
      - {do: heal}
      - {do: wait, for: 10s}
      - {do: ask, body: *read}
      - {do: ask, body: {type: compare, a: <<answer>>, b: later}}
  compare:
    time_limit: 5s
    rate: 15
    requests: post_or_read
    last_requests: last_read_and_compare
    rule: compares
    nemesis: *all-faults
    nemesis_interval: 1s
    tries: 2
checks:
  - name: Everywhere
    points: 2
    conditions:
      - {why: A post from a long partition does not arrive within 10 s. A lost message must be sent again., run: long-cut}
      - {why: "A post is missing or doubled, or a list does not only grow.", run: spread, at_least: {answered: 1}}
  - name: In causal order
    points: 3
    after: [Everywhere]
    conditions:
      - {why: An answer shows before its question. It must wait for all that its node had shown., run: answer-first}
      - {why: "A post shows too early, or waits for ever.", run: adversary, at_least: {answered: 1}}
  - name: Before, after or concurrent
    points: 1
    after: [In causal order]
    conditions:
      - {why: Two posts from both sides of a partition are not called concurrent. One number cannot tell that., run: concurrent}
      - {why: "Two posts are compared wrongly. A post comes after those that its node showed, not after those that still waited there.", run: waiting-post}
      - {why: Two posts are compared wrongly., run: compare}
