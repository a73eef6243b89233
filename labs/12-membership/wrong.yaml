dead after one lost message:
  replace: [["4, 7", "4, 1.2"]]
  loses: [No false alarm]
  says: too short
everybody tells everybody:
  replace: [["4, 7", "99, 7"]]
  loses: [It scales]
  says: Not everybody has to talk
no gossip:
  replace: [[beats=beats, "beats={node.id: beats[node.id]}"]]
  loses: [Cuts and returns]
  says: do not pass on
the dead never return:
  replace: [["if theirs >", "if is_alive(name) and theirs >"]]
  loses: [Cuts and returns]
  says: dead for ever
old news outlive a restart:
  replace: [["[start, ", "[1, "], ["if theirs >", "if name != node.id and theirs >"]]
  loses: [Cuts and returns]
  says: newer than its old ones
no timeout:
  replace: [["= 4, 7", "= 4, 700"]]
  loses: [A crash is noticed]
  says: too long
a little later than 12 seconds:
  replace: [["= 4, 7", "= 4, 13.5"]]
  loses: [A crash is noticed]
  says: within 12 s
a node leaves itself out:
  replace: [["name == node.id or", "name != node.id and"]]
  loses: [A crash is noticed]
  says: leaves itself out
six messages a second:
  replace: [["4, 7", "6, 7"]]
  loses: [It scales]
  says: 5 messages a second
one node talks to all:
  replace: [["min(FANOUT, len(node.others))", 'len(node.others) if node.id == "n1" else FANOUT']]
  loses: [It scales]
  says: holds for each node
news from a node that was away count as new:
  replace:
    - - "if theirs > beats[name]:"
      - "if theirs > beats[name] or (name != node.id and theirs != beats[name] and not is_alive(name)):"
  loses: [Cuts and returns]
  says: bring a dead node back
the victim by heart:
  replace:
    - - "def members(message):"
      - "def members(message):\n    if len(node.ids) == 16:\n        return node.reply(message, alive=node.ids[:15])"
  loses: [It scales]
  says: names all living nodes
a node that was never heard lives:
  replace: [[name == node.id or, "name == node.id or beats[name] == [0, 0] or"]]
  loses: [A crash is noticed]
  says: nobody has heard yet
a lone node blames itself:
  replace:
    - - "alive=[name for name in node.ids if is_alive(name)]"
      - "alive=[name for name in node.ids if is_alive(name) or not any(map(is_alive, node.others))]"
  loses: [Cuts and returns]
  says: the only one that lives
the timeout doubles:
  replace:
    - - "beats, heard_at = {}, {}"
      - "beats, heard_at, returned = {}, {}, set()"
    - - < TIMEOUT_S
      - "< TIMEOUT_S * (2 if name in returned else 1)"
    - - "if theirs > beats[name]:"
      - "if theirs > beats[name]:\n            if not is_alive(name):\n                returned.add(name)"
  loses: [Cuts and returns]
  says: grows when a node returns
only a node itself can tell of its return:
  replace:
    - - "if theirs > beats[name]:"
      - 'if theirs > beats[name] and (is_alive(name) or name == message["src"]):'
    - - "4, 7"
      - "3, 8"
  loses: [It scales]
  says: as among five
