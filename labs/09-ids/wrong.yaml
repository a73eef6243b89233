a counter without the node:
  replace: [["{node.id}-", ""]]
  loses: [No id twice]
  says: counts for itself
a clock alone:
  replace: [[import itertools, "import itertools, time"], ["{node.id}-{start}-{next(counter)}", "{time.time_ns()}"]]
  loses: [No id twice]
  says: A clock does not keep
too few random bits:
  replace: [[import itertools, "import itertools, random"], ["{node.id}-{start}-{next(counter)}", "{random.getrandbits(16)}"]]
  loses: [No id twice]
  says: Every id must be unique
a counter that begins anew:
  replace: [["{start}-", ""]]
  loses: [After a crash]
  says: begins anew
all ask one node:
  replace:
    - - "def generate(message):"
      - |
        def generate(message):
            if node.id != "n1":
                return node.call("n1", "generate", lambda reply: node.reply(message, id=reply["id"]))
  loses: [In a partition]
  says: also while it is cut off
always the same echo:
  replace: [["message[\"echo\"]", "\"hello\""]]
  loses: [Echo]
  says: the value that it has got
a small range for each node:
  replace: [['f"{node.id}-{start}-{next(counter)}"', "start * 10**6 + int(node.id[1:]) * 1000 + next(counter)"]]
  loses: [No id twice]
  says: a small range for each node
one id for ever:
  replace: [["{next(counter)}", ""]]
  loses: [No id twice]
  says: no part that changes
a node knows only that it has started before:
  replace: [['load("starts", 0) + 1', 'min(2, load("starts", 0) + 1)']]
  loses: [After a crash]
  says: at each start
the start is saved late:
  replace: [['save("starts", start)', 'node.after(1, lambda: save("starts", start))']]
  loses: [After a crash]
  says: relies on memory
no answer to generate:
  replace: [['@node.on("generate")', '@node.on("generated")']]
  loses: [No id twice]
  says: does not answer
an id is a list:
  replace: [['f"{node.id}-{start}-{next(counter)}"', "[node.id, start, next(counter)]"]]
  loses: [No id twice]
  says: A tuple becomes
room for 16 nodes:
  replace: [['f"{node.id}-{start}-{next(counter)}"', 'f"{start}-{next(counter) * 16 + node.ids.index(node.id)}"']]
  loses: [No id twice]
  says: as n17
node and start run into each other:
  replace: [["{node.id}-{start}", "{node.id}{start}"]]
  loses: [After a crash]
  says: "as 1 + 11"
start and counter run into each other:
  replace: [["{start}-{next", "{start}{next"]]
  loses: [After a crash]
  says: "and 11 + 1 do"
a restart waits for another node:
  replace:
    - - "def generate(message):"
      - "def generate(message):\n    if start > 1 and node.others and \"again\" not in message:\n        return node.call(node.others[0], \"echo\", lambda _: generate(message | {\"again\": 1}), echo=1)"
  loses: [In a partition]
  says: starts again in a partition
