offsets counted locally:
  replace: [["log/{key}", "{node.id}/{key}"]]
  loses: [One order for all]
  says: counts offsets for itself
write in place of cas:
  replace: [['"cas", written,', '"write", written, value=new,']]
  loses: [One order for all]
  says: Read and write are two steps
confirmed before it is kept:
  replace:
    - ['node.call("lin-kv", "cas"', 'then(new); node.after(0.2, lambda: node.call("lin-kv", "cas"']
    - ["old})", "old}))"]
  loses: [Confirmed means kept]
  says: before it is in lin-kv
commits that go backwards:
  replace: [["max(offset, old.get(key, 0))", offset]]
  loses: [Committed offsets]
  says: goes backwards
holes:
  replace: [["[offset:]", "[offset::2]"]]
  loses: [No holes]
  says: All nodes show one log
an offset too high:
  replace: [["len(log) - 1", "len(log)"]]
  loses: [One node]
  says: the offsets 0
the newest first:
  replace: [["[offset:]", "[offset:][::-1]"]]
  loses: ["Each message once, in order"]
  says: once and in order
one log for all keys:
  replace: [["log/{key}", "log"]]
  loses: [One node]
  says: share one log
a poll shows one key:
  replace: [["if not waiting:", "if found or not waiting:"]]
  loses: [One node]
  says: all keys that it names
a poll ignores its offset:
  replace: [["[offset:]", ""]]
  loses: [One node]
  says: from the given offsets on
a failed cas is not tried again:
  replace: [["change(name, default, changed, then)\n            else", "pass\n            else"]]
  loses: [One order for all]
  says: does not answer
committed offsets of each node:
  replace: [['"committed"', 'f"committed/{node.id}"']]
  loses: [Committed offsets]
  says: not shared
commits by read and write:
  replace:
    - - '        node.call("lin-kv", "cas"'
      - "        kind = \"write\" if name == \"committed\" else \"cas\"\n        node.call(\"lin-kv\", kind"
    - ["to=new,", "to=new, value=new,"]
  loses: [Committed offsets]
  says: between your read and your write
a commit that loses is confirmed:
  replace: [['if reply["type"] == "error":', 'if reply["type"] == "error" and name != "committed":']]
  loses: [Committed offsets]
  says: has written nothing
a commit forgets the other keys:
  replace: [["return old | {", "return {"]]
  loses: [Committed offsets]
  says: forgets the others
a commit is dropped if one key is behind:
  replace:
    - - "        return old | {key: max"
      - "        if any(offset < old.get(key, 0) for key, offset in message[\"offsets\"].items()):\n            return old\n        return old | {key: max"
  loses: [Committed offsets]
  says: Each key of a commit
a commit is taken if one key is ahead:
  replace:
    - - "        return old | {key: max"
      - "        if any(offset > old.get(key, -1) for key, offset in message[\"offsets\"].items()):\n            return old | message[\"offsets\"]\n        return old | {key: max"
  loses: [Committed offsets]
  says: compared by itself
offsets compared as text:
  replace: [["max(offset, old.get(key, 0))", "max(offset, old.get(key, 0), key=str)"]]
  loses: [Committed offsets]
  says: as a number
a log keeps its last 100 messages:
  replace: [["list(enumerate(log))[offset:]", "list(enumerate(log))[-100:][max(0, offset - max(0, len(log) - 100)):]"]]
  loses: [No holes]
  says: loses its old messages
