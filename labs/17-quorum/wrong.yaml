one register for all keys:
  replace: [['str(message["key"])', '"all"']]
  loses: [Majorities]
  says: one copy of each key
the time is the version:
  replace: [["import random", "import random, time"], ["version[0] + 1", "time.time()"]]
  loses: [Majorities]
  says: for the highest version
two nodes are a majority:
  replace: [["2 * len(replies) <= len(node.ids)", "len(replies) < 2"], ["2 * len(replies) > len(node.ids)", "len(replies) == 2"]]
  loses: [Majorities]
  says: reaches no majority
versions can be equal:
  replace: [["random.getrandbits(50)", "0"]]
  loses: [Majorities]
  says: have the same version
a read does not write back:
  replace: [['        ask_majority("put"', "        else:\n            return node.reply(message, value=value)\n        ask_majority(\"put\""]]
  loses: [A write that is half done]
  says: does not leave its value
nothing is saved:
  replace: [['save("copies", copies)', "pass"]]
  loses: [Crashes]
  says: are not saved
saved after the answer:
  replace: [['save("copies", copies)', 'node.after(0, lambda: save("copies", copies))']]
  loses: [Crashes]
  says: before it confirms
the last version is not saved:
  replace:
    - ["import random", "issued = [0]"]
    - ["version[0] + 1", "issued.append(max(issued[-1], version[0]) + 1) or issued[-1]"]
    - ["random.getrandbits(50)", "node.ids.index(node.id)"]
  loses: [Crashes]
  says: gets the same version
a read keeps its own copy only in memory:
  replace:
    - - '        ask_majority("put"'
      - "        elif version > copies.get(key, NOTHING)[0]:\n            copies[key] = [version, value]\n        ask_majority(\"put\""
  loses: [Crashes]
  says: a majority has not saved
the client keeps versions apart:
  replace:
    - - "random.getrandbits(50)"
      - 'message["src"]'
    - - "[[0, 0],"
      - '[[0, ""],'
  loses: [Majorities]
  says: its name does not keep
node and client keep versions apart:
  replace: [["random.getrandbits(50)", 'node.id + message["src"]']]
  loses: [Majorities]
  says: the two names
"node and client, and the last reply wins":
  replace:
    - - "random.getrandbits(50)"
      - 'node.id + message["src"]'
    - - "for reply in replies), key"
      - "for reply in list(replies)[::-1]), key"
  loses: [Majorities]
  says: two writes open on one node
"node and client, and the last write wins":
  replace:
    - - "random.getrandbits(50)"
      - 'node.id + message["src"]'
    - - "[0] > copies"
      - "[0] >= copies"
  loses: [Majorities]
  says: One client can have
a read is refused:
  replace: [["    def found", "    if message[\"type\"] == \"read\":\n        node.after(5, lambda: node.refuse(message, 11))\n\n    def found"]]
  loses: [Majorities]
  says: must not end in an error
