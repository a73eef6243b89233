one value for all:
  replace: [[setdefault(node.id, 'setdefault("all"']]
  loses: [The right sum]
  says: overwrite each other
the larger number wins:
  replace: [["own[delta < 0] += abs(delta)", "own[0] += delta"]]
  loses: [The right sum]
  says: not always the newer one
sends the change:
  replace:
    - ["node.every(1, gossip_to_all)", ""]
    - ['save("sums", sums)', '[node.send(other, "add", delta=delta) for other in node.others if message["src"][0] == "c"]']
  loses: [A bad network]
  says: counts twice
only in memory:
  replace: [['save("sums", sums)', ""]]
  loses: [Crashes]
  says: is not saved
nobody is told:
  replace: [["node.every(1, gossip_to_all)", ""]]
  loses: [The right sum]
  says: does not tell the others
later than 10 seconds:
  replace: [["every(1,", "every(12,"]]
  loses: [The right sum]
  says: too seldom
no sum below zero:
  replace: [["value=sum(", "value=abs(sum("], ["sums.values()))", "sums.values())))"]]
  loses: [The right sum]
  says: can be negative
the last message wins:
  replace:
    - ["node.every(1, gossip_to_all)", ""]
    - ['save("sums", sums)', "save(\"sums\", sums)\n    gossip_to_all()"]
    - ["sums=sums)", "sums={node.id: sums[node.id]})"]
    - ["list(map(max, sums.get(name, [0, 0]), theirs))", "theirs"]
  loses: [A bad network]
  says: order of merges
each state is sent once:
  replace: [["node.every(1, gossip_to_all)", ""], ['save("sums", sums)', "save(\"sums\", sums)\n    gossip_to_all()"]]
  loses: [A bad network]
  says: is not sent again
a client waits for another node:
  replace:
    - - "save(\"sums\", sums)\n    node.reply(message)"
      - "save(\"sums\", sums)\n    node.call(node.others[0], \"read\", lambda reply: node.reply(message))"
  loses: [A bad network]
  says: also in a partition
saved after the answer:
  replace: [['save("sums", sums)', 'node.after(0.1, lambda: save("sums", sums))']]
  loses: [Crashes]
  says: before its answer
the own count begins anew:
  replace:
    - ["own = sums.setdefault(node.id, [0, 0])", "own = sums[node.id] = fresh"]
    - ["sums = load", "fresh = [0, 0]\nsums = load"]
  loses: [Crashes]
  says: go on with its own count
a state is confirmed but not saved:
  replace:
    - ["sums = load", "confirmed = {}\nsums = load"]
    - ["theirs))", "theirs))\n    node.reply(message)"]
    - ['node.send(other, "merge", sums=sums)', 'confirmed.get(other) == str(sums) or node.call(other, "merge", lambda _, told={other: str(sums)}: confirmed.update(told), sums=sums)']
  loses: [Crashes]
  says: the exact sum
a state is repeated every 13 s:
  replace:
    - - "every(1,"
      - "every(13,"
    - - 'save("sums", sums)'
      - "save(\"sums\", sums)\n    gossip_to_all()"
    - - "node.run()"
      - "node.after(1, gossip_to_all)\nnode.after(3, gossip_to_all)\nnode.run()"
  loses: [A bad network]
  says: between two tries
a restart waits for another node:
  replace:
    - - sums = load
      - "is_behind = [load(\"sums\", {})]\nsums = load"
    - - "    delta ="
      - "    if is_behind[0]:\n        return node.after(0.2, lambda: add(message))\n    delta ="
    - - "def merge(message):"
      - "def merge(message):\n    is_behind[0] = False"
  loses: [Crashes]
  says: has started again there
