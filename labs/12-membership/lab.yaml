title: Membership
aim: tell the dead from the slow, by gossip
vary:
  victim, a, b, c, d: [n1, n2, n3, n4, n5]
  gone, also_gone, m1, m2, m3, m4, m5, m6, m7, m8, m9, m10, m11, m12, m13, m14:
    [n1, n2, n3, n4, n5, n6, n7, n8, n9, n10, n11, n12, n13, n14, n15, n16]
  soon: 1000-3000
  long: 16-22
hints:
  - Silence can have many causes. Who else could know whether a node lives?
  - Let each node count its own heartbeats, and send the newest count that it knows of every node. A node is dead if its count has not grown for some seconds.
  - Each second, send the whole table to a few random nodes. A count must also grow over a restart - put the number of the start before it.
promises:
  members: &who-lives Each node names all living nodes, and learns of a crash, a freeze or a return within 12 s (steps 1 to 3).
  knows_who_lives: *who-lives
  not members: Stale gossip must not bring a dead node back (step 3).
  messages: &few Each of 16 nodes may send 5 messages a second (step 4).
  messages_of_one_node: *few
silent: A node does not answer, or refuses the request. So this run cannot tell whether its answer would be right.
runs:
  crash:
    nodes: 5
    script:
      - &all {do: ask, body: &members {type: members}, answer: &five {alive: [n1, n2, n3, n4, n5]}, any_order: true, within: 12s}
      - &pause {do: wait, for: <<soon>>ms}
      - &kill {do: kill, nodes: [<<victim>>]}
      - &missed {do: ask, body: *members, answer: {alive: [<<a>>, <<b>>, <<c>>, <<d>>]}, any_order: true, within: 12s}
  early-crash: {nodes: 5, script: [*kill, {do: wait, for: 11.5s}, {do: ask, body: *members, answer: {alive: [<<a>>, <<b>>, <<c>>, <<d>>]}, any_order: true, within: 0.5s}]}
  loss:
    nodes: 5
    script:
      - *all
      - *pause
      - {do: loss, rate: 0.1}
      - &stay {do: ask, body: *members, answer: *five, any_order: true, for: 20s}
      - {do: heal}
      - *kill
      - {do: ask, body: *members, answer: {alive: [<<a>>, <<b>>, <<c>>, <<d>>]}, any_order: true, within: 12s, hint: The timeout grows too much after lost messages.}
  one-way:
    nodes: 5
    script: [*all, *pause, {do: partition, nodes: [<<victim>>], to: [<<a>>], one_way: true}, *stay]
  frozen:
    nodes: 5
    script: [*all, *pause, {do: pause, nodes: [<<victim>>]}, *missed, {do: heal}, *all]
  restart:
    nodes: 5
    script: [{do: wait, for: <<long>>s}, *kill, *missed, {do: start}, *all]
  second-absence:
    nodes: 5
    script: [*all, {do: pause, nodes: [<<victim>>]}, *missed, {do: heal}, *all, *kill, *missed, {do: start}, *all, *kill, *missed]
  last-one:
    nodes: 5
    script:
      - *all
      - *pause
      - {do: kill, nodes: [<<a>>, <<b>>, <<c>>, <<d>>]}
      - {do: ask, body: *members, answer: {alive: [<<victim>>]}, within: 12s}
      - {do: start}
      - *all
  old-news:
    nodes: 5
    script:
      # One node keeps stale gossip about the victim, and sends it when the others have missed the victim.
      - *all
      - *pause
      - {do: partition, nodes: [<<a>>]}
      - {do: wait, for: 4s}
      - *kill
      - {do: wait, for: 12s}
      - {do: heal}
      - {do: partition, nodes: [<<b>>, <<c>>, <<d>>], one_way: true}
      - {do: ask, nodes: [<<b>>, <<c>>, <<d>>], body: *members, answer: *five, any_order: true, fails: true, for: 5s}
  adversary:
    nodes: 5
    time_limit: 60s
    rate: 3
    clients: 15
    requests: members
    rule: knows_who_lives
    nemesis: [crash-point, pause-point, late-copy, clock-skew]
    nemesis_interval: 14s
    recovery: 25s
  long-absences:
    # No late copies: a node that has just started cannot know that a heartbeat is minutes old.
    nodes: 5
    time_limit: 20s
    rate: 3
    clients: 15
    requests: members
    rule: knows_who_lives
    nemesis: [crash, crash-point, pause-point, clock-skew, lull]
    nemesis_interval: 4s
    recovery: 25s
    tries: 2
    sizes: [{nodes: 6}]
  skew: {nodes: 5, nemesis: [clock-skew], script: [*all, *stay, *kill, *missed]}
  sixteen:
    nodes: 16
    script:
      - {at: <<soon>>ms, do: kill, nodes: [<<gone>>, <<also_gone>>]}
      - {do: wait, for: 12s}
      - do: ask
        body: *members
        answer:
          alive: [<<m1>>, <<m2>>, <<m3>>, <<m4>>, <<m5>>, <<m6>>, <<m7>>, <<m8>>, <<m9>>, <<m10>>, <<m11>>, <<m12>>, <<m13>>, <<m14>>]
        any_order: true
        for: 1s
      - {at: 16.5s, do: wait, for: 0s}
  sixteen-faults:
    nodes: 16
    script:
      - &sixteen {do: ask, body: *members, answer: &everybody {alive: [<<gone>>, <<also_gone>>, <<m1>>, <<m2>>, <<m3>>, <<m4>>, <<m5>>, <<m6>>, <<m7>>, <<m8>>, <<m9>>, <<m10>>, <<m11>>, <<m12>>, <<m13>>, <<m14>>]}, any_order: true, within: 12s, every: 2s}
      - {do: pause, nodes: [<<gone>>, <<also_gone>>]}
      - {do: wait, for: 12s}
      - {do: heal}
      - *sixteen
      - {do: loss, rate: 0.1}
      - {do: ask, body: *members, answer: *everybody, any_order: true, for: 10s, every: 1s}
checks:
  - name: A crash is noticed
    points: 2
    conditions:
      - {run: crash, hint: "The timeout is too long, or a node leaves itself out."}
      - {run: early-crash, hint: A node that nobody has heard yet has no timeout.}
  - name: No false alarm
    points: 2
    after: [A crash is noticed]
    conditions:
      - {run: loss, hint: The timeout is too short for a few lost messages.}
  - name: Cuts and returns
    points: 2
    after: [No false alarm]
    conditions:
      - {run: one-way, hint: Nodes do not pass on what they have heard.}
      - {run: frozen, hint: A node that was missed stays dead for ever.}
      - {run: restart, hint: The messages of a node's new life do not count as newer than its old ones.}
      - {run: second-absence, hint: The timeout grows when a node returns.}
      - {run: last-one, hint: "A node waits for others to confirm a crash, but it may be the only one that lives."}
      - {run: old-news, hint: An update counts although it is not newer than all before.}
      - {run: skew, hint: A time from another node's clock is compared with the own clock.}
      - {run: adversary}
      - {run: long-absences}
  - name: It scales
    points: 2
    after: [Cuts and returns]
    conditions:
      - {run: sixteen, hint: "With more nodes, news need more rounds."}
      # 14 nodes send in 17 seconds, and two in 4. One node may send a little more, as it cannot choose how often it is asked.
      - {run: sixteen, at_most: {messages: 1250}, hint: Not everybody has to talk to everybody.}
      - {run: sixteen, at_most: {messages_of_one_node: 105}, hint: "One node has a special role, but the limit holds for each node."}
      - {run: sixteen-faults, hint: Returns and lost messages must be handled among 16 nodes as among five.}
