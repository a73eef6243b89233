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
silent: A node does not answer, or refuses the request. So this run cannot tell whether its answer would be right.
runs:
  crash:
    nodes: 5
    script:
      - &all {do: ask, body: &members {type: members}, answer: &five {alive: [n1, n2, n3, n4, n5]}, any_order: true, within: 12s}
      - &pause {do: wait, for: <<soon>>ms}
      - &kill {do: kill, nodes: [<<victim>>]}
      - &missed {do: ask, body: *members, answer: {alive: [<<a>>, <<b>>, <<c>>, <<d>>]}, any_order: true, within: 12s}
  loss:
    nodes: 5
    script:
      - *all
      - *pause
      - {do: loss, rate: 0.1}
      - &stay {do: ask, body: *members, answer: *five, any_order: true, for: 20s}
      - {do: heal}
      - *kill
      - {do: ask, body: *members, answer: {alive: [<<a>>, <<b>>, <<c>>, <<d>>]}, any_order: true, within: 12s, why: A crash is not noticed in time. Patience must have an end.}
  one-way:
    nodes: 5
    script: [*all, *pause, {do: partition, nodes: [<<victim>>], to: [<<a>>], one_way: true}, *stay]
  frozen:
    nodes: 5
    script: [*all, *pause, {do: pause, nodes: [<<victim>>]}, *missed, {do: heal}, *all]
  restart:
    nodes: 5
    script: [{do: wait, for: <<long>>s}, *kill, *missed, {do: start}, *all]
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
    tries: 2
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
checks:
  - name: A crash is noticed
    points: 2
    conditions:
      - {why: "Not all nodes know within 12 s who lives, at the start or after a crash.", run: crash}
  - name: No false alarm
    points: 2
    after: [A crash is noticed]
    conditions:
      - {why: A living node counts as dead because messages were lost. Be more patient., run: loss}
  - name: Cuts and returns
    points: 2
    after: [No false alarm]
    conditions:
      - {why: "One node does not hear another, and takes it for dead. The others hear it, and could tell.", run: one-way}
      - {why: "A frozen node is not missed, or does not return when it continues. Dead must not mean for ever.", run: frozen}
      - {why: A node that starts again stays dead. Its new messages must count as newer than its old ones., run: restart}
      - {why: Stale gossip brings a dead node back to life. Only an update that is newer than all before may count., run: old-news}
      - {why: Nodes do not know who lives when their clocks differ. A time from another node's clock says nothing., run: skew}
      - {why: Nodes do not know who lives after several crashes and freezes., run: adversary}
  - name: It scales
    points: 2
    after: [Cuts and returns]
    conditions:
      - {why: Sixteen nodes do not know who lives., run: sixteen}
      # 14 nodes send in 17 seconds, and two in 4. One node may send a little more, as it cannot choose how often it is asked.
      - {why: Sixteen nodes send too many messages. Not everybody has to talk to everybody., run: sixteen, at_most: {messages: 1250}}
      - {why: One of sixteen nodes sends too many messages. The limit holds for each node., run: sixteen, at_most: {messages_of_one_node: 105}}
