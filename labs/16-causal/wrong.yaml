sends once:
  replace: [["node.every(1, offer_again)", ""]]
  loses: [Everywhere]
  says: is not sent again
sorted by text:
  replace: [["list(shown)", "sorted(shown)"]]
  loses: [Everywhere]
  says: only appends
only the order of each author:
  replace: [["its[name] <= clock[name]", "True"]]
  loses: [In causal order]
  says: only after all that happened
a gap of the author is allowed:
  replace: [["its[author] == clock[author] + 1", "True"]]
  loses: [In causal order]
  says: before it (step 2)
sums are compared:
  replace: [["all(a[name] <= b[name] for name in a)", "sum(a.values()) < sum(b.values())"]]
  loses: ["Before, after or concurrent"]
  says: adds them up
all numbers must be smaller:
  replace: [["a[name] <= b[name]", "a[name] < b[name]"]]
  loses: ["Before, after or concurrent"]
  says: Otherwise they are concurrent
a post comes after those that wait:
  replace: [["dict(clock)", "{name: max([count, *(its[name] for _, its in waiting.values())]) for name, count in clock.items()}"]]
  loses: ["Before, after or concurrent"]
  says: that still waited
only three numbers are compared:
  replace: [["for name in a)", "for name in node.ids[:3])"]]
  loses: ["Before, after or concurrent"]
  says: only for three nodes
a post is answered after a second:
  replace:
    - - "        offer(other, message[\"text\"])\n    node.reply(message)"
      - "        offer(other, message[\"text\"])\n    node.after(1, lambda: node.reply(message))"
  loses: [Everywhere]
  says: waits for others or for a timer
