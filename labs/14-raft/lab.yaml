title: Raft
aim: a key-value store that outlives any one node
vary:
  voter, one, other: [n1, n2, n3]
  key: 1000-9999
  old, new: 100-999
  term: 500-900
hints:
  - Figure 2 of the paper is exact. Compare your code with it line by line, and replay the run that fails.
  - Look at the term of each message and each reply first. A higher one makes you a follower. A reply from an older term means nothing.
  - Put reads into the log like writes, and answer a client only when its entry is applied. Save term, vote and log before each answer.
runs:
  election:
    one_sender: &leaders {append_entries: term}
    script:
      - &elect {do: find, name: leader, body: &status {type: status}, answer: &leads {role: leader}, within: 10s}
      - {do: wait, for: 1s}
      - {do: kill, nodes: [leader]}
      - &replace {do: find, name: next, nodes: [not-leader], body: *status, answer: *leads, within: 10s}
      - {do: kill, nodes: [next]}
      - {do: ask, body: *status, answer: *leads, fails: true, for: 5s}
  votes:
    script:
      - &alone {do: kill, nodes: [<<one>>, <<other>>]}
      - &granted
        do: ask
        from: <<one>>
        body: {type: request_vote, term: <<term>>, candidate_id: <<one>>, last_log_index: 0, last_log_term: 0}
        answer: {vote_granted: true}
      - &refused
        do: ask
        from: <<other>>
        body: {type: request_vote, term: <<term>>, candidate_id: <<other>>, last_log_index: 0, last_log_term: 0}
        answer: {vote_granted: false}
  replication:
    script:
      - *elect
      - &write {do: ask, nodes: [leader], body: &put {type: write, key: <<key>>, value: <<old>>}, within: 5s}
      - {do: wait, for: 1s}
      - {do: kill, nodes: [leader]}
      - &read {do: ask, body: &get {type: read, key: <<key>>}, answer: {value: <<old>>}, within: 15s}
  minority:
    script:
      - *elect
      - &cut {do: partition, nodes: [leader]}
      - {do: ask, nodes: [leader], body: &change {type: write, key: <<key>>, value: <<new>>}, fails: true}
  old-log:
    script: [*elect, *write, {do: wait, for: 1s}, *alone, *refused]
  long-log:
    script:
      - *elect
      - *write
      - {do: wait, for: 1s}
      - *alone
      - do: ask
        from: <<other>>
        body: {type: request_vote, term: <<term>>, candidate_id: <<other>>, last_log_index: 1000, last_log_term: 0}
        answer: {vote_granted: false}
  kept-vote:
    script: [*alone, *granted, {do: kill}, {do: start, nodes: [<<voter>>]}, *refused]
  kept-log:
    script: [*elect, *write, {do: kill}, {do: start}, *read]
  old-leader:
    script:
      - *elect
      - *write
      - *cut
      - *replace
      - {do: ask, nodes: [next], body: *change, within: 5s}
      - {do: ask, nodes: [leader], body: *get, answer: {value: <<old>>}, fails: true}
  other-entries:
    script:
      # The first leader gets entries that nobody else has.
      - *elect
      - *write
      - *cut
      - {do: ask, nodes: [leader], body: &scratch {type: write, key: 1, value: 1}, fails: true, times: 2}
      - *replace
      - {do: ask, nodes: [next], body: *change, within: 5s}
      # The leader of a third term does not know where the logs begin to differ.
      - {do: kill, nodes: [next]}
      - {do: start}
      - *replace
      - &spare {do: find, name: spare, nodes: [not-leader], body: *status, answer: {role: follower}, within: 5s}
      - {do: heal}
      - {do: partition, nodes: [spare]}
      - {do: ask, nodes: [next], body: *scratch, within: 20s}
      # Only the first one can win now.
      - {do: kill, nodes: [next]}
      - {do: heal}
      - {do: ask, nodes: [leader], body: *get, answer: {value: <<new>>}, within: 30s}
  late-entries:
    script:
      - *elect
      - *write
      - &overwrite {do: ask, nodes: [leader], body: *change, within: 5s}
      - {do: kill, nodes: [leader]}
      - {do: wait, for: 0.05s}
      - {do: repeat, nodes: [leader]}
      # Only what is in the logs of the followers outlives this.
      - {do: wait, for: 0.1s}
      - {do: kill}
      - {do: start, nodes: [not-leader]}
      - {do: ask, body: *get, answer: {value: <<new>>}, within: 15s}
  late-request:
    script:
      - *elect
      - {do: ask, nodes: [not-leader], body: *put, within: 5s}
      - *overwrite
      - {do: repeat, nodes: [not-leader]}
      - {do: wait, for: 0.5s}
      - {do: ask, nodes: [leader], body: *get, answer: {value: <<new>>}, within: 5s}
  figure-8:
    # The comments tell what happens if a new leader appends nothing by itself. If it does, other nodes win,
    # and no step minds.
    script:
      # Two leaders get entries that nobody else has.
      - *elect
      - *write
      - *cut
      - {do: ask, nodes: [leader, leader, leader], body: *scratch, fails: true}
      - *replace
      - *spare
      - {do: partition, nodes: [next]}
      - {do: ask, nodes: [next], body: *scratch, fails: true}
      # The first one wins again, and a majority gets its old entries.
      - {do: heal}
      - {do: partition, nodes: [next]}
      - {do: wait, for: 1s}
      - {do: find, name: third, nodes: [not-next], body: *status, answer: *leads, within: 30s}
      - {do: wait, for: 1s}
      # The second one wins again. A confirmed write takes the place of one of those entries.
      - {do: heal}
      - *cut
      - {do: wait, for: 1s}
      - {do: find, name: fourth, nodes: [not-leader], body: *status, answer: *leads, within: 30s}
      - {do: ask, nodes: [fourth], body: *change, within: 20s}
      # Only the first one can win at the end. Its store must have that write.
      - {do: heal}
      - {do: partition, nodes: [spare]}
      - {do: ask, nodes: [next], body: *scratch, within: 30s}
      - {do: kill, nodes: [next]}
      - {do: heal}
      - {do: ask, nodes: [leader], body: *get, answer: {value: <<new>>}, within: 30s}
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
      - {do: heal}
      - {do: loss, rate: 0.05}
      - {do: duplicate, rate: 0.1}
      - {do: wait, for: 2s}
      - {do: start}
checks:
  - name: One leader a term
    points: 5
    conditions:
      - {why: A node must give its vote of a term to the first candidate and to no other., run: votes}
      - {why: "A majority must have one leader, and a node that is alone must not lead.", run: election}
  - name: Replication
    points: 6
    needs: [One leader a term]
    conditions:
      - {why: A value is gone with its leader. Each node must answer from the shared log., run: replication}
      - {why: A leader confirms a write before a majority has it., run: minority}
      - {why: A node votes for a candidate whose log lacks a committed entry., run: old-log}
      - {why: A node votes for a log that is longer but older. The term of the last entry counts first., run: long-log}
  - name: Persistence
    points: 5
    needs: [Replication]
    conditions:
      - {why: A node forgets its vote in a crash. Then one term can have two leaders., run: kept-vote}
      - {why: A confirmed value is gone after all nodes have crashed. The log must be saved., run: kept-log}
  - name: Linearizable
    points: 4
    needs: [Persistence]
    conditions:
      - {why: A leader that is cut off still answers reads. It cannot know whether it still leads., run: old-leader}
      - {why: An old leader keeps entries that were never committed. Compare the term of the entry before., run: other-entries}
      - {why: A late message makes a follower lose a confirmed write. It may delete only entries that differ., run: late-entries}
      - {why: "A request that a follower passes on must happen exactly once, also if it arrives again later.", run: late-request}
      - {why: A leader commits entries of an earlier term because a majority has them. See figure 8 of the paper., run: figure-8}
      - {why: The answers do not fit a single store., run: everything}
      - {why: The nodes refuse too many requests. Followers must pass them to the leader., run: everything, at_least: {answered: 0.3}}
