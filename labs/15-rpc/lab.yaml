title: Exactly once
aim: let clients repeat requests, without harm
vary:
  # <<amount>>00 and <<more>> add up to <<amount>><<more>>.
  amount, more: 10-99
  id: 10-99
hints:
  - What do the first request and its copy have in common, that no other request has?
  - Keep for each client the msg_id of its last request, and the answer. A smaller msg_id is a late copy.
  - Save the balance and that table with one call of save, before you answer.
silent: A node does not answer, or refuses the request. So this run cannot tell whether its answer would be right.
runs:
  account:
    nodes: 1
    script:
      - {do: ask, body: &balance {type: balance}, answer: &empty {balance: 0}}
      - {do: ask, body: {type: deposit, amount: <<amount>>00}, answer: &first {balance: <<amount>>00}}
      - {do: ask, body: {type: withdraw, amount: <<amount>>01}, answer: &refused {type: error, code: 22}}
      - {do: ask, body: {type: deposit, amount: <<more>>}, answer: &both {balance: <<amount>><<more>>}}
      - {do: ask, body: {type: withdraw, amount: <<more>>}, answer: *first}
      - &unchanged {do: ask, body: *balance, answer: *first}
      - {do: ask, body: {type: withdraw, amount: <<amount>>00}, answer: *empty}
  again:
    nodes: 1
    script:
      - &carol {do: ask, client: carol, body: {type: deposit, amount: <<amount>>00, msg_id: <<id>>}, answer: *first}
      - *carol
      - *unchanged
  two-clients:
    nodes: 1
    script:
      - *carol
      - &chris {do: ask, client: chris, body: {type: deposit, amount: <<more>>, msg_id: <<id>>}, answer: *both}
  same-answer:
    nodes: 1
    script: [*carol, *chris, *carol]
  same-error:
    nodes: 1
    script:
      - &too-much {do: ask, client: chris, body: {type: withdraw, amount: <<more>>, msg_id: <<id>>}, answer: *refused}
      - *carol
      - *too-much
      - *unchanged
  retries:
    nodes: 1
    time_limit: 10s
    rate: 30
    clients: 6
    requests: request
    last_requests: last_balance
    rule: exactly_once
    nemesis: [retry]
  crash:
    nodes: 1
    script: [*carol, &kill {do: kill}, &start {do: start}, *unchanged, *carol, *unchanged]
  error-and-crash:
    nodes: 1
    script: [*too-much, *kill, *start, *carol, *too-much]
  adversary:
    nodes: 1
    time_limit: 8s
    rate: 15
    clients: 4
    requests: request
    last_requests: last_balance
    rule: exactly_once
    nemesis: [crash-point, retry, pause-point]
    nemesis_interval: 0.5s
    tries: 5
checks:
  - name: The account
    points: 1
    conditions:
      - {why: The account is wrong without any fault., run: account}
  - name: A request comes again
    points: 2
    after: [The account]
    conditions:
      - {why: A request that comes again happens again., run: again}
      - {why: A request is taken for that of another client. Each client counts its msg_id for itself., run: two-clients}
      - {why: A request that comes again gets today's balance. It must get the answer of the first time., run: same-answer}
      - {why: A request was refused and succeeds when it comes again. An error is an answer too., run: same-error}
  - name: A late copy
    points: 1
    after: [A request comes again]
    conditions:
      - {why: A late copy of an older request happens again., run: retries, at_least: {answered: 0.9}}
  - name: Crashes
    points: 2
    after: [A late copy]
    conditions:
      - {why: "After a crash, a deposit is gone or happens again. The table of answers must outlive it, as the balance does.", run: crash}
      - {why: An error is forgotten in a crash., run: error-and-crash}
      - {why: "A crash at a bad moment loses a request, or lets it happen twice. Save all at once, and before you answer.", run: adversary}
