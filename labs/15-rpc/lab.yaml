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
promises:
  deposit: &once Each request happens exactly once, and is answered with the balance right after it. A withdrawal beyond the balance gets error 22.
  withdraw: *once
  balance: *once
  exactly_once: *once
  same_answer: &same A request that comes again gets the answer of the first time, also if that was an error (step 2).
  answered: A request that comes again gets an answer (step 2).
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
      - &carol {do: ask, client: carol, body: &deposit {type: deposit, amount: <<amount>>00, msg_id: <<id>>}, answer: *first}
      - &carol-again {do: ask, client: carol, body: *deposit, answer: *first, why: *same, hint: "The node does a request again, or answers it with today's balance."}
      - *unchanged
  two-clients:
    nodes: 1
    script:
      - *carol
      - &chris {do: ask, client: chris, body: {type: deposit, amount: <<more>>, msg_id: <<id>>}, answer: *both}
  gap:
    nodes: 1
    script:
      - *carol
      - {do: ask, client: carol, body: {type: deposit, amount: <<more>>, msg_id: 10<<id>>}, answer: *both, silent: A request with a larger msg_id is a new one.}
  same-answer:
    nodes: 1
    script: [*carol, *chris, *carol-again]
  same-error:
    nodes: 1
    script:
      - &too-much {do: ask, client: chris, body: &withdraw {type: withdraw, amount: <<more>>, msg_id: <<id>>}, answer: *refused}
      - *carol
      - &too-much-again {do: ask, client: chris, body: *withdraw, answer: *refused, why: *same, hint: "An error is an answer too, and must be kept and saved."}
      - *unchanged
  retries:
    nodes: 1
    requests: request
    last_requests: last_balance
    observe: &all [deposit, withdraw, balance]
    recovery: 10s
    rule: [same_answer, exactly_once]
    time_limit: 8s
    rate: 40
    clients: 12
    nemesis: [retry, hold, lull]
    tries: 4
    sizes: [{clients: 2}, {clients: 150, rate: 220}, {clients: 4}]
  crash:
    nodes: 1
    script: [*carol, &kill {do: kill}, &start {do: start}, *unchanged, *carol, *unchanged]
  error-and-crash:
    nodes: 1
    script: [*too-much, *kill, *start, *carol, *too-much-again]
  balance-and-crash:
    nodes: 1
    script:
      - {do: ask, client: chris, body: &look {type: balance, msg_id: <<id>>}, answer: *empty}
      - *kill
      - *start
      - *carol
      - {do: ask, client: chris, body: *look, answer: *empty, why: *same, hint: "The answer to balance must be saved, too."}
  adversary:
    nodes: 1
    requests: request
    last_requests: last_balance
    observe: *all
    recovery: 10s
    rule: [same_answer, exactly_once]
    time_limit: 6s
    rate: 20
    clients: 6
    nemesis: [crash-point, retry, hold, pause-point, lull]
    nemesis_interval: 0.5s
    tries: 3
  search-crashes:
    nodes: 1
    last_requests: last_balance
    observe: *all
    rule: [same_answer, exactly_once]
    script:
      - {do: search, faults: [drop, repeat, crash], retry: true, schedules: 30}
      - {do: send, client: chris, body: &take {type: withdraw, amount: <<more>>}, within: 50ms}
      - {at: 0.1s, do: send, client: carol, body: {type: deposit, amount: <<amount>>00}, within: 50ms}
      - {at: 0.2s, do: send, client: carol, body: *balance, within: 50ms}
      - {at: 0.3s, do: send, client: chris, body: *take}
      - {do: wait, for: 1s}
checks:
  - name: The account
    points: 1
    conditions:
      - {run: account}
  - name: A request comes again
    points: 2
    after: [The account]
    conditions:
      - {run: again, hint: A request that comes again happens again.}
      - {run: two-clients, hint: A request is taken for that of another client. Each client counts its msg_id for itself.}
      - {run: gap, hint: "A msg_id is a number, and can grow by more than 1."}
      - {run: same-answer}
      - {run: same-error}
  - name: A late copy
    points: 1
    after: [A request comes again]
    conditions:
      - {run: retries, at_least: {answered: 0.9}, hint: "A late copy of an older request happens again, or two requests are taken for the same."}
  - name: Crashes
    points: 2
    after: [A late copy]
    conditions:
      - {run: crash, hint: "The table of answers does not outlive a crash, as the balance does."}
      - {run: error-and-crash}
      - {run: balance-and-crash}
      - {run: search-crashes, hint: &unsaved "A node answers before it saves, or saves in two steps."}
      - {run: adversary, hint: *unsaved}
