title: Quorum register
aim: read the last write, with no leader
vary:
  one, other, third: [n1, n2, n3]
  p, q, r, s, t: [n1, n2, n3, n4, n5]
  key, second_key: 1000-9999
  old, new: 100-999
hints:
  - Both requests have the same two phases. First ask a majority, then tell a majority.
  - A version is a counter and something that no other write has. A node keeps a copy only if its version is higher.
  - A read stores what it has found on a majority before it answers. Save a copy before you confirm it.
promises:
  read: &one-copy Clients see one copy of each key, which does one request at a time.
  write: *one-copy
  one_register: *one-copy
  not read: &majority A node that reaches no majority says nothing.
  not write: *majority
silent: A node does not answer, or refuses the request. So this run cannot tell whether its answer would be right.
runs:
  plain:
    script:
      - {do: ask, body: &get {type: read, key: <<key>>}, answer: {value: null}}
      - &old {do: ask, nodes: [<<one>>], body: {type: write, key: <<key>>, value: <<old>>}}
      - {do: ask, nodes: [<<one>>], body: {type: write, key: <<second_key>>, value: <<new>>}}
      - &read-old {do: ask, body: *get, answer: {value: <<old>>}}
  majorities:
    nemesis: [clock-skew]
    tries: 3
    script:
      - {do: partition, nodes: [<<third>>]}
      - {do: ask, nodes: [<<one>>], body: {type: write, key: <<key>>, value: <<old>>}, times: 3, silent: &enough The store must work while a majority of the nodes can talk.}
      - {do: heal}
      - {do: partition, nodes: [<<one>>]}
      - {do: ask, nodes: [<<third>>], body: &change {type: write, key: <<key>>, value: <<new>>}, silent: *enough}
      - {do: heal}
      - {do: partition, nodes: [<<third>>]}
      - {do: ask, nodes: [<<one>>], body: *get, answer: {value: <<new>>}, silent: *enough}
  minority:
    nodes: 5
    script:
      - {do: partition, nodes: [<<p>>, <<q>>]}
      - {do: duplicate, rate: 1}
      - {do: ask, nodes: [<<p>>], body: *change, fails: true}
      - {do: ask, nodes: [<<q>>], body: *get, fails: true}
      - {do: ask, nodes: [<<r>>], body: *change, silent: *enough}
      - {do: ask, nodes: [<<s>>], body: *get, answer: {value: <<new>>}, silent: *enough}
  no-refusal:
    script:
      - {do: partition, nodes: [<<one>>]}
      - {do: ask, nodes: [<<one>>], body: *change, answer: {type: error}, fails: true, background: true}
      - {do: ask, nodes: [<<one>>], body: *get, answer: {type: error}, fails: true, background: true}
      - {do: wait, for: 30s}
  together:
    rule: one_register
    script:
      - {do: partition, nodes: [<<one>>], to: [<<other>>]}
      - {do: ask, nodes: [<<other>>], body: *change, background: true}
      - *old
      - {do: wait, for: 1s}
      - &reads {do: ask, body: *get, times: 2}
      - {do: heal}
      - {do: partition, nodes: [<<one>>], to: [<<third>>]}
      - *reads
      - {do: heal}
      - {do: partition, nodes: [<<other>>], to: [<<third>>]}
      - *reads
  # In the next runs, one client gives up on a write and sends another, which finds the same version. Nodes a and b are
  # left with different values, and are read in turn. A reader may prefer the first or the last reply, so each run has a
  # twin in which the nodes have the opposite order.
  client-moves:
    rule: one_register
    script:
      - &forwards {do: find, name: a, others: [b, c], any: true, body: *get, answer: {}, within: 2s}
      - &apart {do: partition, nodes: [a], to: [b]}
      - &old-on-a {do: ask, nodes: [a], client: carol, body: &carols-first {type: write, key: <<key>>, value: <<old>>, msg_id: 1}, timeout: 1ms, fails: true, or_end: true}
      - &new-on-b {do: ask, nodes: [b], client: carol, body: &carols-second {type: write, key: <<key>>, value: <<new>>, msg_id: 2}, silent: *enough}
      - &settle {do: wait, for: 1s}
      - &heal {do: heal}
      - &without-b {do: partition, nodes: [b]}
      - &read-a {do: ask, nodes: [a], body: *get, silent: *enough}
      - *heal
      - &without-a {do: partition, nodes: [a]}
      - &read-b {do: ask, nodes: [b], body: *get, silent: *enough}
      - *heal
      - *without-b
      - *read-a
  client-moves-twin:
    rule: one_register
    script:
      [&backwards {do: find, name: c, others: [b, a], any: true, body: *get, answer: {}, within: 2s},
       *apart, *old-on-a, *new-on-b, *settle,
       *heal, *without-b, *read-a, *heal, *without-a, *read-b, *heal, *without-b, *read-a]
  # Here both writes go to b. A message takes 10 ms, so the cut ends or begins between their second phases.
  first-write-cut:
    rule: one_register
    script:
      [*forwards, *apart,
       &begun {do: ask, nodes: [b], client: carol, body: *carols-first, timeout: 5ms, fails: true, or_end: true},
       &followed {do: ask, nodes: [b], client: carol, body: *carols-second, timeout: 27ms, fails: true, or_end: true},
       *heal, *settle,
       *heal, *without-b, *read-a, *heal, *without-a, *read-b, *heal, *without-b, *read-a]
  first-write-cut-twin:
    rule: one_register
    script:
      [*backwards, *apart, *begun, *followed, *heal, *settle,
       *heal, *without-b, *read-a, *heal, *without-a, *read-b, *heal, *without-b, *read-a]
  second-write-cut:
    rule: one_register
    script:
      [*forwards, *begun, *followed, *apart, *settle,
       *heal, *without-b, *read-a, *heal, *without-a, *read-b, *heal, *without-b, *read-a]
  second-write-cut-twin:
    rule: one_register
    script:
      [*backwards, *begun, *followed, *apart, *settle,
       *heal, *without-b, *read-a, *heal, *without-a, *read-b, *heal, *without-b, *read-a]
  slow-messages:
    requests: request
    rule: one_register
    time_limit: 12s
    rate: 25
    clients: 45
    nemesis: [hold]
    tries: 5
    sizes: [{}, {nodes: 5, rate: 15}]
  half-done:
    requests: request
    last_requests: read_all
    rule: one_register
    recovery: 10s
    time_limit: 6s
    rate: 30
    clients: 90
    nemesis: [latency, hold, partition-point, one-way, loss, late-copy, clock-skew, lull]
    nemesis_interval: 1s
    tries: 3
    sizes: [{nodes: 5, rate: 20}]
  crash:
    script: [*old, {do: kill}, {do: start}, *read-old]
  adversary:
    requests: request
    last_requests: read_all
    rule: one_register
    recovery: 10s
    time_limit: 6s
    rate: 25
    clients: 90
    nemesis: [crash-point, pause-point, partition, loss, latency, hold, late-copy, clock-skew, lull]
    nemesis_interval: 0.5s
    tries: 2
  search-messages:
    rule: one_register
    script:
      # Two writes compete, and then each majority is read.
      - {do: search, faults: [hold, repeat], schedules: 12, for: 0.5s}
      - {do: send, nodes: [n1], body: &first {type: write, key: <<key>>, value: <<old>>}, within: 0s}
      - &second {do: send, nodes: [n1], body: *change}
      - {do: wait, for: 0.5s}
      - &without-n3 {do: partition, nodes: [n3]}
      - {do: send, nodes: [n1], body: *get}
      - {do: heal}
      - &without-n1 {do: partition, nodes: [n1]}
      - &ask-n2 {do: send, nodes: [n2], body: *get}
      - {do: heal}
      - &without-n2 {do: partition, nodes: [n2]}
      - &ask-n3 {do: send, nodes: [n3], body: *get}
  search-of-five:
    nodes: 5
    rule: one_register
    script:
      # The two majorities share only one node.
      - {do: partition, nodes: [<<s>>, <<t>>]}
      - {do: search, faults: [hold], schedules: 12, for: 0.5s}
      - {do: send, nodes: [<<p>>], body: *first, within: 0.5s}
      - {at: 0.6s, do: send, nodes: [<<q>>], body: *get}
      - {do: heal}
      - {do: partition, nodes: [<<p>>, <<q>>]}
      - {do: send, nodes: [<<s>>], body: *get}
  search-crashes:
    rule: one_register
    script:
      # Each request meets another majority, so a single node has to pass on what the last one did.
      # The nodes are fixed, so that n2 answers once before the other node of a majority, and once after it.
      - {do: search, faults: [crash], schedules: 26, for: 1s}
      - *without-n3
      - {do: send, nodes: [n1], body: *first}
      - {at: 0.5s, do: heal}
      - *without-n2
      - *second
      - {at: 1s, do: heal}
      - *without-n1
      - *ask-n2
      - {do: heal}
      - *without-n3
      - *ask-n2
      - {do: heal}
      - *without-n2
      - *ask-n3
  search-restart:
    rule: one_register
    script:
      # A hold stops two writes at the same point. Reads may show their values, and then all nodes crash.
      - *without-n3
      - {do: search, faults: [hold], schedules: 8, for: 0.2s}
      - {do: send, nodes: [n1], body: *first, within: 0s}
      - {at: 0.25s, do: send, nodes: [n1], body: {type: write, key: <<second_key>>, value: <<new>>}, within: 0.2s}
      - *ask-n2
      - {do: send, nodes: [n2], body: &get-second {type: read, key: <<second_key>>}}
      - {do: kill}
      - {do: start}
      # Both n1 and n2 must still have what was shown. A read repairs its key, so each is asked for another.
      - {do: heal}
      - *without-n1
      - *ask-n3
      - {do: heal}
      - *without-n2
      - {do: send, nodes: [n3], body: *get-second}
checks:
  - name: Majorities
    points: 3
    conditions:
      - {run: plain}
      - {run: majorities, hint: A write does not ask a majority for the highest version.}
      - {run: minority, hint: "A node counts twice, or a majority of five is taken to be two."}
      - {run: no-refusal, hint: A timeout must not end in an error.}
      - {run: together, hint: Two writes have the same version.}
      - {run: client-moves, hint: &moves "A client can give up on a write, and send another. So its name does not keep versions apart."}
      - {run: client-moves-twin, hint: *moves}
      - {run: first-write-cut, hint: &stays "One client can have two writes open on one node. So the two names do not keep versions apart."}
      - {run: first-write-cut-twin, hint: *stays}
      - {run: second-write-cut, hint: *stays}
      - {run: second-write-cut-twin, hint: *stays}
  - name: A write that is half done
    points: 3
    after: [Majorities]
    conditions:
      - {run: slow-messages, hint: &half-done "A read does not leave its value on a majority, a late message undoes a newer one, or two writes on one node share a version."}
      - {run: search-messages, hint: *half-done}
      - {run: search-of-five, hint: *half-done}
      - {run: half-done, hint: *half-done}
  - name: Crashes
    points: 2
    after: [A write that is half done]
    conditions:
      - {run: crash, hint: The copies are not saved.}
      - {run: search-crashes, hint: "A node does not save a copy before it confirms it. Or after a crash in a write, the next write gets the same version."}
      - {run: search-restart, hint: "A read shows a value that a majority has not saved. Each node that counts must save its copy, also the one that reads or writes."}
      - {run: adversary}
