# The page "The format of a lab" in Shoal's manual describes all keys.
title: The largest number
aim: agree in the end
vary:                               # each student gets other values
  number: 100-999
hints:
  - What must a node do if its message is lost?
  - It does no harm to tell a number twice.
  - Send your largest number to all others, again and again.
promises:                           # the rules of the text, by the request or the function that checks them
  offer: A node answers offer with offer_ok.
  largest: &agree All nodes know the largest number 10 s after the last fault.
  all_agree: *agree
runs:
  one-number:                       # a script finds a mistake with every seed
    script:
      - {do: ask, nodes: [n1], body: {type: offer, number: <<number>>}}
      - {do: ask, body: {type: largest}, answer: {number: <<number>>}, within: 10s}
  adversary:                        # a search finds mistakes that you have not thought of
    time_limit: 5s
    requests: offer                 # these three are functions of rules.py
    last_requests: ask_for_largest
    rule: all_agree
    nemesis: [loss, partition, late-copy, lull]
    nemesis_interval: 1s
    recovery: 10s                   # then new requests must succeed
    tries: 6
checks:
  - name: One number
    points: 1
    conditions:
      - {run: one-number}
  - name: All agree
    points: 2
    after: [One number]
    conditions:
      - {run: adversary, hint: A lost message is not sent again.}
