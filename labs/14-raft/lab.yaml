title: Raft
aim: a key-value store that outlives any one node
vary:
  voter, one, other: [n1, n2, n3]
  p, q, r, s, t: [n1, n2, n3, n4, n5]
  key, second_key: 1000-9999
  old, new, wrong: 100-999
  # Digits are appended to it: <<term>>101 is the term after <<term>>100.
  term: 5-90
hints:
  - Figure 2 of the paper is exact. Compare your code with it line by line, and replay the run that fails.
  - Look at the term of each message and each reply first. A higher one makes you a follower. A reply from an older term means nothing.
  - Put reads into the log like writes, and answer a client only when its entry is applied. Save term, vote and log before each answer.
promises:
  status: A majority that can talk elects exactly one leader, and keeps it until a fault comes (step 1).
  not status: A node leads only with the votes of a majority. It follows when it sees a higher term, or the leader of its term (step 1).
  request_vote: &vote A node takes over each higher term. It gives that term's one vote to the first candidate whose log is new enough, and keeps both over a crash (steps 1 to 3).
  not request_vote: *vote
  one_vote: Each node has one vote in a term (step 1).
  two senders: A term has at most one leader (step 1).
  read: &one-copy Clients see one copy of the store, which does one request at a time.
  write: *one-copy
  cas: *one-copy
  not read: *one-copy
  not cas: *one-copy
  lin-kv: *one-copy
  one_store: *one-copy
  not write: A client gets its answer only when a majority has its entry (step 2).
  answered: &available While a majority can talk, each of its nodes carries out requests.
silent: A node does not answer, or says "not now", although it could. So this run cannot tell whether its answer would be right.
runs:
  # -- elections
  votes:
    script: &votes
      - &choose {do: find, name: voter, nodes: [<<voter>>], body: &status {type: status}, answer: {}, within: 3s, why: A node must answer status with status_ok.}
      - &alone {do: kill, nodes: [not-voter]}
      - &granted
        do: ask
        nodes: [<<voter>>]
        from: <<one>>
        body: &first {type: request_vote, term: <<term>>100, candidate_id: <<one>>, last_log_index: 0, last_log_term: 0}
        answer: {vote_granted: true, term: <<term>>100}
        within: 3s
        hint: &new-term A node must take over a higher term. There it has a new vote, for the first candidate whose log is as good as its own.
      - do: ask
        from: <<one>>
        body: *first
        answer: &no {vote_granted: false}
        fails: true
        why: A candidate that asks again gets the same answer (step 1).
        hint: A candidate asks again, and does not get the vote that it has already. The first answer may have been lost.
      - &second
        do: ask
        from: <<other>>
        body: {type: request_vote, term: <<term>>100, candidate_id: <<other>>, last_log_index: 0, last_log_term: 0}
        answer: *no
        within: 3s
        final: true
      - do: ask
        from: <<one>>
        body: &stale {type: request_vote, term: <<term>>099, candidate_id: <<one>>, last_log_index: 1000, last_log_term: <<term>>099}
        answer: &yes {vote_granted: true}
        fails: true
        hint: A node votes in a term that is older than its own.
      - &granted-later
        do: ask
        from: <<other>>
        body: {type: request_vote, term: <<term>>200, candidate_id: <<other>>, last_log_index: 0, last_log_term: 0}
        answer: *yes
        within: 3s
        hint: *new-term
      # A node may ignore candidates for a while after it has voted.
      - do: ask
        from: <<one>>
        body: {type: request_vote, term: <<term>>299, candidate_id: <<one>>, last_log_index: 0, last_log_term: 0}
        answer: *yes
        or_end: true
      - do: ask
        from: <<one>>
        body: &third {type: request_vote, term: <<term>>300, candidate_id: <<one>>, last_log_index: 0, last_log_term: 0}
        answer: *yes
        rising: term
        every: 0.1s
        for: 2.5s
        why: A vote restarts the election timer, so a node has a free vote in the next term (step 1).
        hint: A node begins an election just after it has given its vote. A vote restarts its election timer.
      - do: ask
        body: *status
        answer: &leads {role: leader}
        fails: true
        for: 3s
        hint: &lonely A node that is alone becomes leader. It needs the votes of a majority.
  votes-of-five: {nodes: 5, script: *votes}
  election:
    one_sender: &leaders {append_entries: term}
    script: &election
      - &elect
        do: find
        name: leader
        others: [b, c]
        body: *status
        answer: *leads
        every: 0.2s
        within: 10s
        hint: &no-leader The nodes can all talk, and do not elect exactly one leader within 10 s. A candidate asks all others, and timeouts must be random.
      - &second-passes {do: wait, for: 1s}
      - *elect
      - do: ask
        nodes: [leader]
        body: *status
        answer: *leads
        for: 2s
        hint: A leader loses its role without any fault. It must send heartbeats, and each restarts the election timer of a follower.
      - {do: kill, nodes: [leader]}
      - &replace
        do: find
        name: next
        nodes: [not-leader]
        others: [helper, spare]
        body: *status
        answer: *leads
        every: 0.2s
        within: 15s
        hint: &no-successor A majority that has lost its leader does not elect exactly one new leader. A candidate asks all others, in a new term.
      - {do: kill, nodes: [next, helper]}
      - {do: duplicate, rate: 1}
      - {do: ask, body: *status, answer: *leads, fails: true, for: 4s}
  election-of-five: {nodes: 5, one_sender: *leaders, script: *election}
  pairs:
    nodes: 5
    script:
      - {do: partition, nodes: [<<p>>, <<q>>]}
      - {do: partition, nodes: [<<r>>, <<s>>]}
      - &nobody-leads {do: ask, body: *status, answer: *leads, fails: true, every: 1s, for: 4s}
      - &apart {do: loss, rate: 1}
      - {do: wait, for: 3s}
      - &heal {do: heal}
      - {do: partition, nodes: [<<p>>, <<r>>]}
      - {do: partition, nodes: [<<q>>, <<s>>]}
      - *nobody-leads
      - {do: kill, nodes: [<<p>>, <<s>>]}
      - *heal
      - do: find
        name: leader
        body: *status
        answer: *leads
        within: 15s
        hint: Three of five nodes elect no leader after elections without a winner. Three are a majority, and a candidate must try again.
  retry:
    script:
      - *apart
      - {do: wait, for: 3s}
      - {do: kill, nodes: [<<one>>]}
      - *heal
      - {do: find, name: leader, body: *status, answer: *leads, within: 15s}
  late-votes:
    script:
      - *choose
      - *alone
      - *granted
      - {do: partition, nodes: [<<one>>], to: [<<voter>>], one_way: true}
      - {do: start, nodes: [<<one>>]}
      - {do: wait, for: 3s}
      - {do: kill, nodes: [<<one>>]}
      - &moment {do: wait, for: 0.1s}
      - *heal
      - *granted-later
      - {do: wait, for: 1.5s}
      - {do: repeat, nodes: [<<one>>]}
      - {do: ask, body: *status, answer: *leads, fails: true, for: 1s}
  late-votes-of-five:
    nodes: 5
    script:
      - *choose
      - *alone
      - *granted
      - {do: partition, nodes: [<<one>>, <<other>>], to: [<<voter>>], one_way: true}
      - {do: partition, nodes: [<<one>>], to: [<<other>>]}
      - {do: start, nodes: [<<one>>, <<other>>]}
      - {do: wait, for: 3s}
      - *alone
      - *moment
      - *heal
      - *granted-later
      - {do: wait, for: 1.5s}
      - {do: repeat, nodes: [<<one>>, <<other>>]}
      - {do: ask, body: *status, answer: *leads, fails: true, for: 1s}
  campaign:
    script: &campaign
      - *choose
      - *alone
      - *granted
      - {do: wait, for: 2.5s}
      # With pre-vote, a node that is alone begins no term. Then this run does not apply.
      - &has-campaigned
        do: ask
        from: <<other>>
        body: &after-first {type: request_vote, term: <<term>>101, candidate_id: <<other>>, last_log_index: 0, last_log_term: 0}
        answer: *no
        or_end: true
      - *granted-later
      - do: ask
        from: <<one>>
        body: {type: request_vote, term: <<term>>200, candidate_id: <<one>>, last_log_index: 0, last_log_term: 0}
        answer: *yes
        fails: true
        every: 0.25s
        for: 5s
        hint: &one-vote A node must give its vote of a term to the first candidate and to no other.
      - do: ask
        from: <<one>>
        body: {type: request_vote, term: <<term>>201, candidate_id: <<one>>, last_log_index: 0, last_log_term: 0}
        answer: *yes
        fails: true
        why: A node that hears no leader and gives no vote begins an election, and votes for itself (step 1).
        hint: A node begins no election while it refuses candidates. Only a vote that it gives restarts its timer.
      # Only an answer can tell the first node of the term of the second.
      - {do: partition, nodes: [<<one>>], to: [<<voter>>], one_way: true, type: request_vote}
      - {do: start, nodes: [<<one>>]}
      - do: ask
        nodes: [<<one>>]
        from: <<other>>
        body: {type: request_vote, term: <<term>>400, candidate_id: <<other>>, last_log_index: 0, last_log_term: 0}
        answer: *yes
        or_end: true
      - {do: wait, for: 4s}
      - do: ask
        nodes: [<<voter>>]
        from: <<other>>
        body: {type: request_vote, term: <<term>>399, candidate_id: <<other>>, last_log_index: 0, last_log_term: 0}
        answer: *yes
        fails: true
  campaign-of-five: {nodes: 5, script: *campaign}
  same-term:
    one_sender: *leaders
    script:
      # The first node has a head start, so it wins the next term.
      - *choose
      - *alone
      - *granted
      - {do: wait, for: 0.58s}
      - {do: start, nodes: [<<one>>]}
      - do: find
        name: leader
        others: [b]
        body: *status
        answer: *leads
        every: 0.2s
        within: 15s
        hint: Two of three nodes do not elect exactly one leader. After a timeout, a node begins a new term, asks all others, and counts its own vote.
      - {do: kill, nodes: [b]}
      - &voted-for-itself
        do: ask
        nodes: [leader]
        from: b
        body: {type: request_vote, term: <<term>>101, candidate_id: b, last_log_index: 1000, last_log_term: <<term>>100}
        answer: *yes
        fails: true
        hint: A leader has a vote left for the term that its election should have begun. A candidate begins a new term, and gives its one vote to itself.
      # The third node becomes a candidate in that term, too.
      - {do: partition, nodes: [leader], to: [<<other>>], type: append_entries}
      - {do: start, nodes: [<<other>>]}
      - &term-before
        do: ask
        nodes: [<<other>>]
        from: b
        body: {type: request_vote, term: <<term>>100, candidate_id: b, last_log_index: 0, last_log_term: 0}
        answer: *yes
        or_end: true
      - &is-candidate {do: ask, nodes: [<<other>>], body: *status, answer: &campaigns {role: candidate}, every: 0.1s, within: 3s, or_end: true}
      - *moment
      - *heal
      - &yields {do: ask, nodes: [<<other>>], body: *status, answer: *campaigns, fails: true, within: 10s}
  same-term-of-five:
    nodes: 5
    one_sender: *leaders
    script:
      - *choose
      - *alone
      - *granted
      - {do: wait, for: 0.58s}
      - {do: start, nodes: [<<one>>, n4]}
      - do: find
        name: leader
        others: [b, c]
        body: *status
        answer: *leads
        every: 0.2s
        within: 15s
        hint: Three of five nodes do not elect exactly one leader. After a timeout, a node begins a new term, asks all others, and counts its own vote.
      - {do: kill, nodes: [b]}
      - *voted-for-itself
      - {do: partition, nodes: [leader], to: [<<other>>], type: append_entries}
      - {do: start, nodes: [<<other>>]}
      - *term-before
      - *is-candidate
      - *moment
      - *heal
      - *yields
  step-down:
    nodes: 5
    script:
      # The old leader is heard, but hears nothing.
      - *elect
      - &cut {do: partition, nodes: [leader]}
      - *replace
      - &heard {do: wait, for: 0.3s}
      - *heal
      - {do: partition, nodes: [next]}
      - {do: partition, nodes: [not-leader], one_way: true}
      - do: find
        name: third
        nodes: [helper, spare]
        others: [rest]
        body: *status
        answer: *leads
        every: 0.2s
        within: 15s
        hint: &old-heartbeats Heartbeats of an old term keep a majority from electing a leader. A node must refuse them, and not restart its timer.
      - *heard
      # One old leader hears only a new one. The other hears only answers.
      - *heal
      - {do: partition, nodes: [leader], one_way: true}
      - {do: partition, nodes: [leader], to: [next, rest]}
      - {do: partition, nodes: [next], to: [third]}
      - {do: partition, nodes: [next], type: request_vote}
      - {do: partition, nodes: [leader], type: request_vote}
      - &steps-down
        do: ask
        nodes: [leader]
        body: *status
        answer: *leads
        fails: true
        every: 0.1s
        within: 3s
        hint: &deaf A leader gets append_entries of a higher term, and does not become a follower in that term.
      - &learns-from-answers
        do: ask
        nodes: [next]
        body: *status
        answer: *leads
        fails: true
        every: 0.1s
        within: 3s
        hint: A leader does not learn of a higher term from the answers to append_entries. Each answer has the term of its sender.
      # A leader without a quorum may have stepped down by itself, before any heartbeat.
      - *second-passes
      - {do: kill, nodes: [next, rest]}
      - *heal
      - {do: partition, nodes: [leader], to: [third]}
      - do: ask
        nodes: [leader]
        from: rest
        body: {type: request_vote, term: 2, candidate_id: rest, last_log_index: 1000, last_log_term: 1}
        answer: *yes
        fails: true
        hint: *deaf
      # A leader may ignore candidates.
      - &leader-votes
        do: ask
        nodes: [third]
        from: rest
        body: {type: request_vote, term: <<term>>100, candidate_id: rest, last_log_index: 1000, last_log_term: <<term>>099}
        answer: *yes
        or_end: true
      - &follows {do: ask, nodes: [third], body: *status, answer: *leads, fails: true}
  step-down-of-three:
    script:
      # The old leader is heard, but hears nothing.
      - *elect
      - *cut
      - *replace
      - *heard
      - *heal
      - {do: partition, nodes: [not-leader], one_way: true}
      - {do: kill, nodes: [next]}
      - {do: start}
      - {do: find, name: next, nodes: [not-leader], others: [rest], body: *status, answer: *leads, every: 0.2s, within: 15s, hint: *old-heartbeats}
      - *heard
      # Now it hears only the new leader.
      - *heal
      - {do: partition, nodes: [leader], one_way: true}
      - {do: partition, nodes: [leader], to: [rest]}
      - {do: partition, nodes: [leader], type: request_vote}
      - *steps-down
      # The new leader is replaced in turn, and hears only answers.
      - *heal
      - {do: partition, nodes: [next]}
      - {do: find, name: third, nodes: [not-next], others: [rest], body: *status, answer: *leads, every: 0.2s, within: 15s, hint: *no-successor}
      - *heard
      - *heal
      - {do: partition, nodes: [next], to: [third]}
      - {do: partition, nodes: [next], type: request_vote}
      - *learns-from-answers
      - {do: kill, nodes: [rest]}
      - *leader-votes
      - *follows

  # -- replication
  replication:
    script: &replication
      - *elect
      - {do: ask, nodes: [leader], body: &get {type: read, key: <<key>>}, answer: &absent {type: error, code: 20}, within: 5s, final: true, why: &no-key A read or cas of a key that does not exist must get error 20.}
      - {do: ask, nodes: [leader], body: &never {type: cas, key: <<key>>, from: <<wrong>>, to: <<wrong>>}, answer: *absent, within: 5s, final: true, why: *no-key}
      - &write
        do: ask
        nodes: [leader]
        body: &put {type: write, key: <<key>>, value: <<old>>}
        within: 5s
        hint: &no-write A leader that reaches a majority does not confirm a write.
        silent: *available
      - do: ask
        body: *get
        answer: &is-old {value: <<old>>}
        within: 5s
        final: true
        hint: &shared A node does not show the last confirmed value. Each node must answer from the shared log.
        silent: *available
      - {do: ask, nodes: [leader], body: *never, answer: {type: error, code: 22}, within: 5s, final: true, why: A cas must get error 22 if the value is not "from".}
      - {do: ask, nodes: [b], body: &put-second {type: write, key: <<second_key>>, value: <<old>>}, within: 5s, hint: &no-forward "A follower does not carry out a request. It must pass it to the leader, and the answer back.", silent: *available}
      - {do: ask, nodes: [leader], body: {type: cas, key: <<key>>, from: <<old>>, to: <<new>>}, within: 5s, final: true, hint: &cas A cas must change the value if it is "from".}
      - {do: ask, nodes: [leader], body: *get, answer: &is-new {value: <<new>>}, within: 5s, final: true, hint: *cas}
      - {do: ask, nodes: [leader], body: *put, within: 5s, hint: *no-write, silent: *available}
      - {do: kill, nodes: [leader]}
      - &read-old
        do: ask
        body: *get
        answer: *is-old
        every: 0.1s
        within: 15s
        final: true
        silent: *available
      - &read-second {do: ask, body: {type: read, key: <<second_key>>}, answer: *is-old, within: 15s, final: true}
  replication-of-five: {nodes: 5, script: *replication}
  minority:
    script: &minority
      - do: find
        name: leader
        others: [helper, b, c]
        body: *status
        answer: *leads
        every: 0.2s
        within: 10s
        hint: *no-leader
      - *write
      - {do: partition, nodes: [b, c], to: [leader], one_way: true}
      - *heard
      - {do: kill, nodes: [b, c]}
      - *moment
      - *heal
      - {do: duplicate, rate: 1}
      - {do: ask, nodes: [leader], body: &change {type: write, key: <<key>>, value: <<new>>}, fails: true}
      - do: ask
        nodes: [leader]
        body: *change
        fails: true
        background: true
        hint: A leader takes a late answer as proof of entries that it has appended since. An answer confirms only what was sent.
      - *heard
      - {do: repeat, nodes: [b, c]}
      - *heard
  minority-of-five: {nodes: 5, script: *minority}
  long-log:
    script: &long-log
      - *elect
      - {do: partition, nodes: [c]}
      - *write
      - *write
      - {do: kill, nodes: [leader, c]}
      - *heal
      # A follower may ignore candidates while it hears a leader.
      - &leader-is-missed {do: wait, for: 2s}
      - do: ask
        from: c
        body: &empty-log {type: request_vote, term: <<term>>100, candidate_id: c, last_log_index: 0, last_log_term: 0}
        answer: *no
        within: 3s
        final: true
        hint: A node votes for a candidate whose log lacks a committed entry.
      - do: ask
        from: c
        body: {type: request_vote, term: <<term>>200, candidate_id: c, last_log_index: 1000, last_log_term: 0}
        answer: *yes
        fails: true
      - do: ask
        from: c
        body: {type: request_vote, term: <<term>>300, candidate_id: c, last_log_index: 1, last_log_term: <<term>>299}
        answer: *yes
        within: 3s
        hint: A node refuses a log that is shorter but newer. The index counts only if the last terms are equal.
  long-log-of-five: {nodes: 5, script: *long-log}
  old-log:
    script: &old-log
      - *elect
      - *write
      - *heard
      - {do: partition, nodes: [c]}
      - &overwrite {do: ask, nodes: [leader], body: *change, within: 5s, hint: *no-write, silent: *available}
      - &stale-read
        do: ask
        nodes: [c]
        body: *get
        answer: *is-old
        fails: true
        background: true
        hint: A follower answers a read from its own store, which is out of date. It must pass reads to the leader, too.
      - {do: wait, for: 3s}
      - *stale-read
      - *moment
      # Only the nodes that lack the second write can ask for votes.
      - *heal
      - *cut
      - {do: partition, nodes: [b], one_way: true, type: request_vote}
      - do: ask
        nodes: [c]
        body: *status
        answer: *leads
        fails: true
        every: 0.25s
        for: 3s
        why: A new leader has all committed entries (step 2).
        hint: A node wins an election without a committed entry. With the same last term a shorter log gets no vote.
      - *heal
      - *cut
      - *replace
      - do: ask
        nodes: [next]
        body: *put-second
        within: 10s
        hint: &no-catch-up A new leader confirms no write, because a follower that it needs is behind. It must try again from further back.
        silent: *available
      # Only a node that was behind can win now.
      - *heal
      - {do: partition, nodes: [b]}
      - {do: ask, nodes: [c], body: *get, answer: *is-new, within: 20s, final: true}
      - {do: ask, nodes: [c], body: {type: read, key: <<second_key>>}, answer: *is-old, within: 5s, final: true}
  old-log-of-five: {nodes: 5, script: *old-log}

  # -- persistence
  kept-vote:
    script: &kept-vote
      - *choose
      - *alone
      - *granted
      - &crash {do: kill}
      - &return {do: start, nodes: [<<voter>>]}
      - {do: ask, from: <<one>>, body: *stale, answer: *yes, fails: true, hint: &term-lost "A node forgets its term in a crash, and votes in an older one. Save each new term before you answer."}
      - *second
      - {do: wait, for: 2.5s}
      - *has-campaigned
      - *crash
      - *return
      - do: ask
        from: <<other>>
        body: *after-first
        answer: *yes
        fails: true
        hint: A candidate forgets in a crash that it has voted for itself. Save term and vote before you ask for votes.
  last-words:
    script:
      - *choose
      - *alone
      - {do: halt}
      - {do: ask, from: <<one>>, body: *first, answer: *yes, or_end: true}
      - *crash
      - *return
      - *second
  last-copy:
    script:
      - *elect
      - *write
      - {do: partition, nodes: [c]}
      - {do: wait, for: 50ms}
      - {do: halt, nodes: [b]}
      - {do: ask, nodes: [leader], body: *change, or_end: true}
      - *crash
      - *heal
      - {do: start, nodes: [not-leader]}
      - {do: ask, body: *get, answer: *is-new, within: 20s, final: true}
  kept-vote-of-five: {nodes: 5, script: *kept-vote}
  kept-log:
    script: &kept-log
      - *elect
      - {do: partition, nodes: [c]}
      - *write
      - *crash
      - *heal
      - {do: start, nodes: [not-leader]}
      - *read-old
      - *replace
      - {do: partition, nodes: [helper]}
      - &overwrite-next {do: ask, nodes: [next], body: *change, within: 10s, hint: *no-write, silent: *available}
      - *crash
      - *heal
      - {do: start, nodes: [leader, next, helper]}
      - do: ask
        body: *get
        answer: *is-new
        within: 20s
        final: true
        hint: A confirmed value is gone after a crash of its leader. A leader counts itself, so it must save its own log first.
      - {do: kill, nodes: [leader, helper]}
      - *leader-is-missed
      - do: ask
        from: leader
        body: {type: request_vote, term: <<term>>100, candidate_id: leader, last_log_index: 0, last_log_term: 0}
        answer: {term: <<term>>100}
        or_end: true
      - *crash
      - {do: start, nodes: [next]}
      - do: ask
        from: leader
        body: {type: request_vote, term: <<term>>099, candidate_id: leader, last_log_index: 1000, last_log_term: <<term>>098}
        answer: *yes
        fails: true
        hint: *term-lost
  kept-log-of-five: {nodes: 5, script: *kept-log}

  # -- old leaders and late messages
  other-entries:
    script: &other-entries
      # The first leader gets entries that nobody else has. None of these requests can ever succeed.
      - *elect
      - *write
      - *cut
      - &scratch
        do: ask
        nodes: [leader, leader, leader, leader, leader, leader, leader, leader, leader, leader]
        body: *never
        fails: true
        background: true
        hint: A client gets the answer to another request. The entry at its index was replaced by a later leader.
      - *replace
      - {do: ask, nodes: [next], body: {type: cas, key: <<key>>, from: <<old>>, to: <<old>>}, times: 2, within: 10s, hint: *no-write, silent: *available}
      - *overwrite-next
      # The leader of a third term does not know where the logs begin to differ.
      - {do: kill, nodes: [next]}
      - {do: start}
      - *replace
      - *heal
      - &without-spare {do: partition, nodes: [spare]}
      - &repair
        do: ask
        nodes: [next]
        body: *put-second
        within: 20s
        hint: &no-repair A leader confirms no write, because a follower that it needs has other entries. That follower must replace them.
        silent: *available
      - *second-passes
      # Only the first one can win now.
      - {do: kill, nodes: [next, helper]}
      - *heal
      - &read-new {do: ask, body: *get, answer: *is-new, within: 30s, final: true, silent: *available}
      - *read-second
  replaced-entries:
    script:
      # As above, but the first leader crashes just after its entries were replaced. Then only it has the new ones.
      - *elect
      - *write
      - *cut
      - *scratch
      - *replace
      - *heal
      - *without-spare
      - {do: ask, nodes: [next], body: *change, within: 3s, or_end: true}
      - {do: kill}
      - *heal
      - {do: start, nodes: [leader, spare]}
      - *read-new
  replaced-one:
    rule: one_store
    script:
      # As above, but the log keeps its length: one write takes the place of one entry.
      - *elect
      - *write
      - *cut
      - &scratch-one {do: ask, nodes: [leader], body: *never, fails: true, background: true}
      - *replace
      - *without-spare
      - &open-write {do: ask, nodes: [next], body: *change, background: true}
      - *moment
      - *heal
      - *without-spare
      - *second-passes
      - *crash
      - *heal
      - &without-next {do: start, nodes: [leader, spare]}
      - &read-any {do: ask, body: *get, within: 30s, final: true, silent: *available}
  replaced-two:
    # The same for a new leader that begins with an empty entry.
    rule: one_store
    script: [*elect, *write, *cut, *scratch-one, *scratch-one, *replace, *without-spare, *open-write, *moment,
             *heal, *without-spare, *second-passes, *crash, *heal, *without-next, *read-any]
  long-repair:
    script:
      # As other-entries, but with many entries before and after the place where the logs begin to differ.
      # A leader that limits the size of its messages needs several, and some end before that place.
      - *elect
      - {do: ask, nodes: [leader], body: *put, times: 70, within: 60s, or_end: true}
      - *cut
      - *scratch
      - *replace
      - *overwrite-next
      - {do: ask, nodes: [next], body: &fill {type: write, key: <<second_key>>, value: <<new>>}, times: 25, within: 30s, or_end: true}
      - {do: kill, nodes: [next]}
      - {do: start}
      - *replace
      # A new leader knows what is committed only after an entry of its own.
      - {do: ask, nodes: [next], body: *fill, within: 10s, or_end: true}
      - *heal
      - *without-spare
      - {do: ask, nodes: [next], body: *put-second, within: 30s, or_end: true}
      - {do: kill, nodes: [next]}
      - *heal
      - *read-new
      - *read-second
  other-entries-of-five: {nodes: 5, script: *other-entries}
  old-leader:
    script: &old-leader
      - *elect
      - *write
      - *heard
      - *cut
      - *scratch
      - *replace
      - *overwrite-next
      - do: ask
        nodes: [leader]
        body: *get
        answer: *is-old
        fails: true
        background: true
        hint: A leader that is cut off still answers reads. It cannot know whether it still leads.
      - *moment
      # Its messages reach the only follower that has the new value.
      - *crash
      - *heal
      - {do: start, nodes: [spare]}
      - {do: repeat, nodes: [leader]}
      - *moment
      - {do: start, nodes: [leader]}
      - *read-new
  old-leader-of-five: {nodes: 5, script: *old-leader}
  own-entries:
    script: &own-entries
      - *elect
      - *write
      - *cut
      - *scratch
      - *moment
      - {do: kill, nodes: [leader]}
      - {do: start}
      - *replace
      - *overwrite-next
      - *heal
      - *without-spare
      - *repair
      - {do: kill, nodes: [next, helper]}
      - *heal
      - *read-new
  own-entries-of-five: {nodes: 5, script: *own-entries}
  late-entries:
    script: &late-entries
      - *elect
      - *write
      - *overwrite
      - {do: kill, nodes: [leader]}
      - {do: wait, for: 0.05s}
      - {do: repeat, nodes: [leader]}
      # Only what is in the logs of the followers outlives this.
      - *moment
      - *crash
      - {do: start, nodes: [not-leader]}
      - *read-new
  late-entries-of-five: {nodes: 5, script: *late-entries}
  late-request:
    script: &late-request
      - *elect
      - {do: ask, nodes: [not-leader], body: *put, within: 5s, hint: *no-forward, silent: *available}
      - *overwrite
      - {do: repeat, nodes: [not-leader]}
      - {do: wait, for: 0.5s}
      - *read-new
      # The followers get a write, and its leader does not learn that.
      - {do: partition, nodes: [not-leader], one_way: true}
      - do: ask
        nodes: [leader]
        body: *put
        answer: {type: error, code: 11}
        fails: true
        background: true
        why: Error 11 promises that nothing has happened. A node that cannot know says nothing.
        hint: An old leader answers error 11 for a request that is in its log. It cannot know that nothing has happened.
      - *heard
      - *cut
      - *replace
      - {do: ask, nodes: [next], body: *get, answer: *is-old, within: 5s, final: true, or_end: true}
      - *heal
      - *second-passes
  older-request:
    script:
      - *elect
      - {do: ask, nodes: [c], body: *get, answer: {type: error, code: 20}, within: 5s, hint: *no-forward, silent: *available}
      - {do: ask, nodes: [c], client: carol, body: {type: write, key: <<key>>, value: <<old>>, msg_id: 1}, or_end: true}
      - {do: ask, nodes: [c], client: carol, body: {type: write, key: <<key>>, value: <<new>>, msg_id: 2}, or_end: true}
      - {do: ask, nodes: [c], client: carol, body: {type: write, key: <<second_key>>, value: <<new>>, msg_id: 3}, or_end: true}
      - {do: repeat, nodes: [c]}
      - {do: wait, for: 0.5s}
      - *read-new
  late-request-of-five: {nodes: 5, script: *late-request}
  request-after-crash:
    script: &request-after-crash
      - *elect
      - {do: ask, nodes: [c], body: *put, within: 5s, hint: *no-forward, silent: *available}
      # That follower misses the second write. So only the old leader can win after its crash.
      - {do: partition, nodes: [c]}
      - *overwrite
      - {do: kill, nodes: [leader, b]}
      - *heal
      - {do: start, nodes: [leader]}
      - do: ask
        nodes: [leader]
        body: *get
        answer: *is-new
        within: 30s
        final: true
        hint: A node that leads again after a crash does not show the last confirmed value. It must apply its whole log first.
        silent: *available
      - {do: repeat, nodes: [c]}
      - {do: wait, for: 0.5s}
      - *read-new
  request-after-crash-of-five: {nodes: 5, script: *request-after-crash}
  figure-8:
    # The comments tell what happens if a new leader appends nothing by itself. If it does, other nodes win,
    # and no step minds. With three nodes, `helper` is nobody.
    script: &figure-8
      # Two leaders get entries that nobody else has.
      - *elect
      - *write
      - *cut
      - *scratch
      - *replace
      - {do: partition, nodes: [next]}
      - &scratch-next {do: ask, nodes: [next], body: *never, fails: true, background: true}
      - *heard
      # The first one wins again, and a majority gets its old entries.
      - *heal
      - {do: partition, nodes: [next, helper]}
      - *second-passes
      - {do: find, name: third, nodes: [not-next], body: *status, answer: *leads, within: 30s, hint: *no-successor}
      - *second-passes
      - {do: partition, nodes: [spare], to: [leader], one_way: true}
      - *heard
      # The second one wins again. A confirmed write takes the place of one of those entries.
      - *heal
      - {do: partition, nodes: [leader, helper]}
      - *second-passes
      - {do: find, name: fourth, nodes: [not-leader], body: *status, answer: *leads, within: 30s, hint: *no-successor}
      - {do: ask, nodes: [fourth], body: *change, within: 20s, hint: *no-repair, silent: *available}
      # Only the first one can win at the end. Its store must have that write.
      - *heal
      - *without-spare
      - {do: ask, nodes: [next], body: *put-second, within: 30s, hint: *no-repair, silent: *available}
      - {do: kill, nodes: [next, helper]}
      - *heal
      - *read-new
      # It is heard no more, and gets the answers that were lost in its second term.
      - {do: partition, nodes: [leader], one_way: true}
      - do: ask
        nodes: [leader, leader, leader, leader, leader, leader, leader, leader, leader, leader]
        body: *change
        fails: true
        background: true
        hint: A leader confirms a write that no other node has. A late answer to append_entries counts only in its own term, and only for the entries that it answers.
      - *moment
      - {do: repeat, nodes: [spare]}
      - *moment
      # A follower that had the old entries wins.
      - {do: kill, nodes: [leader]}
      - {do: start, nodes: [next]}
      - {do: ask, body: *get, answer: *is-new, within: 30s, final: true, silent: *available, hint: &too-early A follower applies entries before the leader says that they are committed.}
  figure-8-of-five: {nodes: 5, script: *figure-8}
  early-apply:
    nodes: 5
    script:
      # Two of five nodes get entries that are never committed.
      - &elect-of-five
        do: find
        name: leader
        others: [b, c, d, e]
        body: *status
        answer: *leads
        every: 0.2s
        within: 10s
        hint: *no-leader
      - *write
      - &cut-two {do: partition, nodes: [leader, b]}
      - *scratch
      - &replace-of-five {do: find, name: next, nodes: [c, d, e], others: [x, y], body: *status, answer: *leads, every: 0.2s, within: 15s, hint: *no-successor}
      - *overwrite-next
      # The follower among them gets the longest log, and wins.
      - {do: kill, nodes: [leader]}
      - *heal
      - *second-passes
      - {do: partition, nodes: [next, b]}
      - *scratch-next
      - *heard
      - {do: kill, nodes: [next]}
      - *heal
      - *read-new
  old-matches:
    nodes: 5
    script:
      # One follower confirms entries that are never committed. Its last answers are lost.
      - *elect-of-five
      - *write
      - *cut-two
      - *scratch
      - *heard
      - {do: partition, nodes: [b], one_way: true}
      - *heard
      - {do: kill, nodes: [b]}
      - *replace-of-five
      - *overwrite-next
      # The first leader loses those entries, and wins again.
      - *heal
      - *second-passes
      - {do: partition, nodes: [next, leader]}
      - *scratch-next
      - *heard
      - {do: kill, nodes: [next]}
      - *heal
      - {do: find, name: third, others: [u, v], body: *status, answer: *leads, every: 0.2s, within: 20s, hint: *no-successor}
      - {do: kill, nodes: [v]}
      - *moment
      - {do: ask, nodes: [third], body: *put, fails: true}
      - do: ask
        nodes: [third, third, third, third, third, third, third, third, third, third]
        body: *put
        fails: true
        background: true
        hint: A leader confirms a write that only two of five nodes have. A late answer to append_entries counts only in its own term, and only for the entries that it answers.
      - *heard
      - {do: repeat, nodes: [b]}
      - *heard
  new-matches:
    nodes: 5
    script:
      # Two of five nodes get entries that are never committed.
      - *elect-of-five
      - *write
      - *heard
      - {do: kill, nodes: [c, d, e]}
      - *scratch
      - *heard
      # One of them wins the next term, but only the other gets its append_entries.
      - {do: kill, nodes: [leader]}
      - {do: start, nodes: [leader]}
      - {do: partition, nodes: [leader, b], one_way: true, type: append_entries}
      - {do: partition, nodes: [c], one_way: true, type: request_vote}
      - {do: partition, nodes: [d], one_way: true, type: request_vote}
      - {do: partition, nodes: [e], one_way: true, type: request_vote}
      - {do: start}
      - {do: find, name: second, nodes: [leader, b], body: *status, answer: *leads, every: 0.2s, within: 10s, or_end: true}
      - *heard
      # The others replace those entries. Then one of the two gets the longest log, and wins.
      - *heal
      - *cut-two
      - *replace-of-five
      - *overwrite-next
      - {do: kill, nodes: [leader]}
      - *heal
      - *second-passes
      - {do: partition, nodes: [next, b]}
      - *scratch-next
      - *heard
      - {do: kill, nodes: [next]}
      - *heal
      - *read-new
  everything:
    nodes: 5
    workload: lin-kv
    time_limit: 16s
    rate: 8
    one_sender: *leaders
    script:
      - *elect
      - {do: wait, for: 2s}
      - *cut
      - *replace
      - {do: wait, for: 2s}
      - {do: kill, nodes: [next]}
      - *heal
      - {do: loss, rate: 0.05}
      - {do: duplicate, rate: 0.1}
      - {do: wait, for: 2s}
      - {do: start}
  elections:
    time_limit: 25s
    rate: 0.5
    requests: status
    rule: one_vote
    observe: [request_vote]
    one_sender: *leaders
    nemesis: [latency, late-copy, hold, partition, partition-point, pause, one-way, loss]
    nemesis_interval: 1.5s
    tries: 3
    sizes: [{nodes: 5}]
  adversary:
    time_limit: 14s
    rate: 12
    clients: 20
    requests: request
    last_requests: read_all
    rule: one_store
    one_sender: *leaders
    nemesis: &all-faults [partition-point, crash-point, pause-point, one-way, loss, late-copy, latency, hold, clock-skew, lull]
    nemesis_interval: 2s
    recovery: 10s
    tries: 2
  adversary-of-five:
    nodes: 5
    time_limit: 14s
    rate: 12
    clients: 20
    requests: request
    last_requests: read_all
    rule: one_store
    nemesis: *all-faults
    nemesis_interval: 2s
    recovery: 10s
  copies:
    # Without outages, many more requests get through, and the messages of every kind of request arrive again.
    time_limit: 5s
    rate: 25
    clients: 30
    requests: contended_request
    last_requests: read_all
    rule: one_store
    nemesis: [late-copy]
    script: [{at: 4.9s, do: repeat}, {do: wait, for: 1s}]
    tries: 2
    sizes: [{nodes: 5}]
  search-election:
    rule: one_vote
    observe: [request_vote]
    one_sender: *leaders
    script:
      # Two candidates compete, and one of them lacks an entry.
      - *elect
      - {do: partition, nodes: [c]}
      - {do: send, nodes: [leader], body: *change, within: 0.3s}
      - *cut
      - {do: pause, nodes: [b, c]}
      - {do: wait, for: 3s}
      - {do: search, faults: [hold, repeat], schedules: 24, for: 25ms}
      - *heal
      - {do: wait, for: 0.5s}
  search-requests:
    rule: one_store
    one_sender: *leaders
    script:
      # Two writes reach a bare majority. Then the followers have to go on without their leader.
      - *elect
      - {do: partition, nodes: [c]}
      - {do: search, faults: [hold, repeat, crash], schedules: 15, for: 55ms}
      - {do: send, nodes: [b], body: {type: write, key: <<key>>, value: <<old>>}, within: 0.3s}
      - {do: send, nodes: [leader], body: *change, within: 0.5s}
      - {do: send, nodes: [leader], body: *get, within: 0.5s}
      - *heal
      - *cut
      - {do: wait, for: 2.5s}
      - {do: send, body: *get, nodes: [b, c]}
checks:
  - name: One leader a term
    points: 5
    conditions:
      - {hint: *one-vote, run: votes}
      - {hint: &same-term-senders-hint A candidate leads in a term that another has won. A refusal is no vote., run: same-term, without: [two senders]}
      - {hint: &same-term-hint A candidate hears the leader of its own term and does not become a follower., run: same-term}
      - {hint: &two Two nodes lead in the same term. Each election needs a new term and a majority., run: election, without: [two senders]}
      - {hint: *lonely, run: election}
      - {hint: *two, run: election-of-five, without: [two senders]}
      - {hint: "Two of five nodes elect a leader. A majority is more than half of all nodes, and each voter counts once.", run: election-of-five}
      - {hint: A node wins with votes of different terms. Each election counts its votes anew., run: pairs}
      - {hint: &late-votes-hint A vote of an earlier term arrives late and makes a leader. It counts only in its own term., run: late-votes}
      - {hint: &campaign-hint A candidate does not take over the higher term in an answer to request_vote., run: campaign}
      - {hint: &step-down-hint A leader votes for a candidate of a higher term and still leads., run: step-down}
      - {hint: "Two of three nodes elect no leader after elections without a winner. Two are a majority, and a candidate must try again.", run: retry}
      - {hint: *one-vote, run: votes-of-five}
      - {hint: *same-term-senders-hint, run: same-term-of-five, without: [two senders]}
      - {hint: *same-term-hint, run: same-term-of-five}
      - {hint: *late-votes-hint, run: late-votes-of-five}
      - {hint: *campaign-hint, run: campaign-of-five}
      - {hint: *step-down-hint, run: step-down-of-three}
      - {hint: &cleared A node clears its vote although the term stays the same., run: elections}
  - name: Replication
    points: 6
    after: [One leader a term]
    conditions:
      - {hint: A leader confirms a write before a majority has it., run: minority}
      - {hint: A leader confirms a write that only two of five nodes have., run: minority-of-five}
      - {hint: &replication-hint "A confirmed value is gone with its leader. Followers must append all entries, and a new leader must apply them all before it answers.", run: replication}
      - {hint: *replication-hint, run: replication-of-five}
      - {hint: &long-log-hint A node votes for a log that is longer but older. The term of the last entry counts first., run: long-log}
      - {hint: &gap "A follower that was behind lacks confirmed values. It must refuse entries that leave a gap, and its refusal confirms nothing.", run: old-log}
      - {hint: *gap, run: old-log-of-five}
      - {hint: *long-log-hint, run: long-log-of-five}
  - name: Persistence
    points: 5
    after: [Replication]
    conditions:
      - {hint: &kept-vote-hint A node forgets its vote in a crash. Then one term can have two leaders., run: kept-vote}
      - {hint: &kept-log-hint "A confirmed value is gone after all nodes have crashed. A follower must save its log before it answers, and apply it anew after a start.", run: kept-log}
      - {hint: *kept-log-hint, run: kept-log-of-five}
      - {hint: A node dies right after its vote and forgets it. Save first and then answer., run: last-words}
      - {hint: A follower dies right after it has confirmed entries and loses them. Save them before you answer., run: last-copy}
      - {hint: *kept-vote-hint, run: kept-vote-of-five}
  - name: Linearizable
    points: 4
    after: [Persistence]
    conditions:
      - {hint: &other-entries-hint "An old leader keeps or applies entries that were never committed. Compare the term of the entry before, and delete an entry that differs with all after it.", run: other-entries}
      - {hint: *other-entries-hint, run: other-entries-of-five}
      - {hint: &old-leader-hint A follower obeys the leader of an older term and loses a confirmed write. It must refuse that append_entries., run: old-leader}
      - {hint: *old-leader-hint, run: old-leader-of-five}
      - {hint: &own-entries-hint "A node applies entries that are not committed. After a start it knows of no commit, and that of the leader counts only up to the last entry of the message.", run: own-entries}
      - {hint: &late-entries-hint "A late append_entries makes a follower lose a confirmed write. It may delete only entries that differ, and append only those that it lacks.", run: late-entries}
      - {hint: *late-entries-hint, run: late-entries-of-five}
      - {hint: &late-request-hint "A request that a follower passes on must happen exactly once, also if it arrives again later.", run: late-request}
      - {hint: &request-after-crash-hint "A request that a follower has passed on happens again when a copy reaches the leader after its crash, in a later term. What finds copies must outlive both, as the log does.", run: request-after-crash}
      - {hint: &figure-8-hint A leader commits entries of an earlier term because a majority has them. See figure 8 of the paper., run: figure-8}
      - {hint: *too-early, run: early-apply}
      - {hint: A node that leads again counts what its followers had in its earlier term. Set matchIndex to 0 after each election., run: old-matches}
      - {hint: *two, run: everything, without: [two senders]}
      - {run: everything}
      - {hint: The nodes refuse too many requests. Followers must pass them to the leader., run: everything, at_least: {answered: 0.3}}
      - {hint: "A new leader commits entries that only two of five nodes have. It knows nothing of its followers yet, so matchIndex begins at 0.", run: new-matches}
      - {hint: *own-entries-hint, run: own-entries-of-five}
      - {hint: *late-request-hint, run: late-request-of-five}
      - {hint: *request-after-crash-hint, run: request-after-crash-of-five}
      - {hint: *figure-8-hint, run: figure-8-of-five}
      - {hint: "An older request of a client happens again when its copy arrives after newer ones. Its last msg_id is not enough, unless you compare by size.", run: older-request}
      - {hint: &replaced A confirmed value is gone after a crash of a follower whose entries were replaced. It must save its log also if that has not grown., run: replaced-entries}
      - {hint: *replaced, run: replaced-one}
      - {hint: *replaced, run: replaced-two}
      - {hint: "A repair that takes several append_entries loses a confirmed value. The leader's commit and the follower's answer count only up to the last entry of each message.", run: long-repair}
      - {hint: *cleared, run: search-election}
      - {run: search-requests}
      - {hint: *two, run: adversary, without: [two senders]}
      - {run: adversary}
      - {run: adversary-of-five}
      - {run: copies}
