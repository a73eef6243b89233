sends once:
  replace: [["values=values)", "values=values); confirmed(None)"]]
  loses: [Partitions and loss]
  says: is not sent again
a storm:
  replace: [[set(values) - known, set(values)], [neighbour != source, "True"], [waiting.update(new), waiting.update(new); gossip_to(neighbour)]]
  loses: [Five nodes]
  says: storm of messages
gives up:
  replace: [["values=values)", "values=values); node.after(5, lambda: confirmed(None))"]]
  loses: [Partitions and loss]
  says: A sender gives up
asks another node when it reads:
  replace:
    - - node.reply(message, messages=sorted(known))
      - 'node.call([*node.others, node.id][0], "gossip", lambda reply: node.reply(message, messages=sorted(known)), values=[])'
  loses: [Partitions and loss]
  says: answers its clients at once
each value by itself:
  replace: [[waiting.update(new), waiting.update(new); new and gossip_to(neighbour)]]
  loses: [Few messages]
  says: can carry many values
only the newest value:
  replace: [["sorted(known)", "sorted(known)[-1:]"]]
  loses: [One node]
  says: shows each value once
nothing is passed on:
  replace: [["if neighbour != source:", 'if source.startswith("c"):']]
  loses: [Five nodes]
  says: does not pass on
a value that arrives twice is kept twice:
  replace:
    - ["known = set()", "known, copies, numbers = set(), [], set()"]
    - - '    learn(message["values"]'
      - "    if (message[\"src\"], message[\"msg_id\"]) in numbers:\n        copies.extend(message[\"values\"])\n    numbers.add((message[\"src\"], message[\"msg_id\"]))\n    learn(message[\"values\"]"
    - ["sorted(known)", "[*known, *copies]"]
  loses: [Partitions and loss]
  says: not idempotent
a client waits for a neighbour:
  replace:
    - - "[\"message\"]], message[\"src\"])\n    node.reply(message)"
      - "[\"message\"]], message[\"src\"])\n    node.call([*node.others, node.id][0], \"gossip\", lambda reply: node.reply(message), values=[])"
  loses: [Partitions and loss]
  says: also in a partition
too seldom:
  replace: [["every(0.4", "every(1.4"]]
  loses: [Few messages]
  says: everywhere after 2 s
a client waits for a neighbour for a second:
  replace:
    - - "[\"message\"]], message[\"src\"])\n    node.reply(message)"
      - "[\"message\"]], message[\"src\"])\n    node.call([*node.others, node.id][0], \"gossip\", lambda _: node.reply(message), values=[])\n    node.after(1, lambda: node.reply(message))"
  loses: [Partitions and loss]
  says: waits for others or for a timer
the pauses grow to 13 s:
  replace:
    - - "known = set()"
      - "known, tries = set(), {}"
    - - "        if waiting:"
      - "        tries[neighbour] = count = tries.get(neighbour, 0) + 1 if waiting else 0\n        if waiting and (count < 20 or count % 32 == 0):"
    - - "    def confirmed(reply):"
      - "    def confirmed(reply):\n        tries[neighbour] = 0"
  loses: [Partitions and loss]
  says: between two tries
