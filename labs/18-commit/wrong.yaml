a no is not heard:
  replace: [['if not reply["yes"]', "if False"]]
  loses: [All or none]
  says: overlooks a no
the coordinator does not vote:
  replace: [["node.ids", "node.others"]]
  loses: [All or none]
  says: its own veto
the timeout does not answer:
  replace: [['node.after(3, lambda: decide("aborted"))', 'node.after(3, lambda: undecided.discard(txn) or enter(txn, "aborted"))']]
  loses: [A bad network]
  says: tell its client
no timeout:
  replace: [["node.after(3,", "node.after(300,"]]
  loses: [A bad network]
  says: aborts within 4 s
a late prepare undoes a decision:
  replace: [['    enter(message["txn"], "prepared")', "    if states.get(message[\"txn\"]) == \"committed\":\n        del states[message[\"txn\"]]\n    enter(message[\"txn\"], \"prepared\")"]]
  loses: [A bad network]
  says: are final
a prepared node gives up:
  replace: [['    enter(message["txn"], "prepared")', "    enter(message[\"txn\"], \"prepared\")\n    node.after(60, lambda: enter(message[\"txn\"], \"aborted\"))"]]
  loses: [A bad network]
  says: No two answers may differ
nothing is saved:
  replace: [['save("state", [states, coordinators])', "pass"]]
  loses: [Crashes]
  says: is not saved
the answer comes before the decision is saved:
  replace: [["enter(txn, state)\n            node.reply(message, state=state)", "node.reply(message, state=state)\n            enter(txn, state)"]]
  loses: [Crashes]
  says: before it has saved
a late prepare undoes a commit:
  replace: [['not in ("committed", "aborted"):', '!= "aborted" and (states.get(txn), state) != ("committed", "aborted"):']]
  loses: [A bad network]
  says: undoes a decision
one vote blocks all vetoes:
  replace: [['"aborted") != "aborted":', '"aborted") != "aborted" or "prepared" in states.values():']]
  loses: [All or none]
  says: before anybody has asked for its vote
prepared is never shown:
  replace: [['state=states.get(message["txn"], "none")', 'state=states.get(message["txn"], "none").replace("prepared", "none")']]
  loses: [A bad network]
  says: never shows none again
status waits when prepared:
  replace:
    - - "def status(message):"
      - "def status(message):\n    if states.get(message[\"txn\"]) == \"prepared\" and \"waited\" not in message:\n        return node.after(1, lambda: status(message | {\"waited\": True}))"
  loses: [A bad network]
  says: within 0.2 s
any vote blocks a veto:
  replace: [['states.get(message["txn"], "aborted") != "aborted"', 'message["txn"] in coordinators']]
  loses: [All or none]
  says: has voted no
