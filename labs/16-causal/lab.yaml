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
promises:
  post: A node answers post with post_ok.
  read: All nodes show all posts once and in causal order, within 10 s after the network is whole again (steps 1 and 2).
  everywhere: &everywhere All nodes show all posts within 10 s after the network is whole again (step 1).
  only_grows: A node only appends to its list, shows each post once, and appends its own posts at once.
  causal: &causal A node shows a post only after all that happened before it (step 2).
  not read: *causal
  compare: &compare A post happened before another if the other's node showed it when it took the other. Otherwise they are concurrent (step 3).
  compares: *compare
  answered: &at-once A node answers its clients at once, also in a partition.
  at_once: &in-time A node answers its clients within 0.2 s, also in a partition.
  compares_at_once: *in-time
silent: A node does not answer, or refuses the request. So this run cannot tell whether its answer would be right.
runs:
  long-cut:
    script:
      - &cut {do: partition, nodes: [<<one>>]}
      - &question {do: ask, nodes: [<<one>>], body: {type: post, text: <<question>>}}
      - {at: <<long>>s, do: heal}
      - {do: ask, body: &read {type: read}, answer: &asked {texts: [<<question>>]}, within: 10s}
  many-cuts:
    script:
      # The cuts differ in length, so that one of them ends early in a sender's pause.
      - *cut
      - {do: ask, nodes: [<<one>>], body: {type: post, text: p1}}
      - {do: wait, for: 30s}
      - {do: heal}
      - {do: ask, body: *read, answer: {texts: [p1]}, within: 10s}
      - *cut
      - {do: ask, nodes: [<<one>>], body: {type: post, text: p2}}
      - {do: wait, for: 33s}
      - {do: heal}
      - {do: ask, body: *read, answer: {texts: [p1, p2]}, within: 10s}
      - *cut
      - {do: ask, nodes: [<<one>>], body: {type: post, text: p3}}
      - {do: wait, for: 36s}
      - {do: heal}
      - {do: ask, body: *read, answer: {texts: [p1, p2, p3]}, within: 10s}
      - *cut
      - {do: ask, nodes: [<<one>>], body: {type: post, text: p4}}
      - {do: wait, for: 39s}
      - {do: heal}
      - {do: ask, body: *read, answer: {texts: [p1, p2, p3, p4]}, within: 10s}
      - *cut
      - {do: ask, nodes: [<<one>>], body: {type: post, text: p5}}
      - {do: wait, for: 42s}
      - {do: heal}
      - {do: ask, body: *read, answer: {texts: [p1, p2, p3, p4, p5]}, within: 10s}
      - *cut
      - {do: ask, nodes: [<<one>>], body: {type: post, text: p6}}
      - {do: wait, for: 45s}
      - {do: heal}
      - {do: ask, body: *read, answer: {texts: [p1, p2, p3, p4, p5, p6]}, within: 10s}
  at-once:
    rule: at_once
    script:
      - *cut
      - {do: ask, nodes: [<<one>>], body: {type: post, text: p1}, silent: *at-once}
      - {do: ask, nodes: [<<one>>], body: {type: post, text: p2}, silent: *at-once}
      - {do: ask, nodes: [<<one>>], body: {type: post, text: p3}, silent: *at-once}
      - {do: ask, nodes: [<<one>>], body: *read, times: 3, silent: *at-once}
  spread:
    time_limit: 5s
    rate: 12
    requests: post_or_read
    last_requests: last_read
    rule: [only_grows, everywhere]
    recovery: 10s
    tries: 3
    sizes: [{rate: 3}, {rate: 25}]
    nemesis: &all-faults [partition, partition-point, one-way, loss, duplicate, late-copy, latency, hold, clock-skew, lull]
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
    rule: [only_grows, causal, everywhere]
    sizes: [{nodes: 3}, {nodes: 5, rate: 10}]
    nemesis: *all-faults
    nemesis_interval: 1s
    tries: 3
  concurrent:
    script:
      - *cut
      - *question
      - *answer
      - {do: ask, nodes: [<<other>>], body: {type: post, text: later}}
      - {do: heal}
      - {do: wait, for: 10s}
      - {do: ask, body: *read, answer: {texts: [<<question>>, <<answer>>, later]}, any_order: true, why: *everywhere}
      - {do: ask, body: {type: compare, a: <<question>>, b: later}, answer: {order: concurrent}}
  compare-alone:
    rule: compares_at_once
    script:
      - *question
      - {do: ask, nodes: [<<other>>], body: *read, answer: *asked, within: 10s}
      - {do: partition, nodes: [<<other>>]}
      - *answer
      - {do: ask, nodes: [<<other>>], body: {type: compare, a: <<answer>>, b: <<question>>}, answer: {order: after}, times: 3, silent: *at-once}
  compare-of-five:
    nodes: 5
    script:
      # Only the last two numbers of the clocks tell these posts apart.
      - {do: find, name: first, any: true, body: *read, answer: {}, within: 2s, others: [second, third, fourth, fifth]}
      - {do: partition, nodes: [fifth]}
      - {do: ask, nodes: [fourth], body: {type: post, text: <<question>>}}
      - {do: ask, nodes: [fifth], body: {type: post, text: <<answer>>}}
      - {do: heal}
      - {do: ask, body: *read, answer: *both, any_order: true, within: 10s, why: *everywhere}
      - {do: ask, body: {type: compare, a: <<question>>, b: <<answer>>}, answer: {order: concurrent}}
      - {do: ask, nodes: [fifth], body: {type: post, text: later}}
      - {do: ask, nodes: [fifth], body: {type: compare, a: later, b: <<question>>}, answer: {order: after}}
      - {do: ask, nodes: [fifth], body: {type: compare, a: <<answer>>, b: later}, answer: {order: before}}
  waiting-post:
    rule: [only_grows, compares]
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
      - {do: ask, body: *read, answer: {texts: [<<question>>, <<answer>>, later]}, any_order: true, or_end: true}
      - {do: ask, body: {type: compare, a: <<answer>>, b: later}}
  compare:
    time_limit: 5s
    rate: 15
    requests: post_or_read
    last_requests: last_read_and_compare
    rule: [only_grows, compares]
    recovery: 10s
    nemesis: [partition, partition-point, one-way, loss, late-copy, latency, hold, clock-skew]
    nemesis_interval: 1s
    tries: 2
  search-messages:
    last_requests: last_read
    rule: [only_grows, causal, everywhere]
    script:
      - {do: search, faults: [hold, drop, repeat], schedules: 8, for: 2s}
      - {do: send, nodes: [<<one>>], body: {type: post, text: p1}}
      - {do: send, nodes: [<<one>>], body: {type: post, text: p2}}
      - {at: 1.1s, do: send, nodes: [<<other>>], body: {type: post, text: p3}}
      - {at: 2.2s, do: send, nodes: [<<third>>], body: {type: post, text: p4}}
      - {at: 3.3s, do: send, nodes: [<<one>>], body: {type: post, text: p5}}
checks:
  - name: Everywhere
    points: 2
    conditions:
      - {run: long-cut, hint: "A lost message is not sent again, or the pauses grow beyond 10 s."}
      - {run: many-cuts, hint: A sender pauses for more than 10 s between two tries.}
      - {run: at-once, hint: A node waits for others or for a timer before it answers.}
      - {run: spread, at_least: {answered: 1}}
  - name: In causal order
    points: 3
    after: [Everywhere]
    conditions:
      - {run: answer-first}
      - {run: search-messages}
      - {run: adversary, at_least: {answered: 1}}
  - name: Before, after or concurrent
    points: 1
    after: [In causal order]
    conditions:
      - {run: concurrent, hint: "The comparison leaves out some numbers of the two clocks, or adds them up."}
      - {run: waiting-post, hint: "A post comes after those that its node showed, not after those that still waited there."}
      - {run: compare-of-five, hint: The comparison works only for three nodes.}
      - {run: compare-alone}
      - {run: compare}
