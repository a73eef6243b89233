"""For each node, two sums that only grow: what it has added, and what it has subtracted."""

from node import Node, load, save

node = Node()
sums = load("sums", {})


@node.on("add")
def add(message):
    delta = message["delta"]
    own = sums.setdefault(node.id, [0, 0])
    own[delta < 0] += abs(delta)
    save("sums", sums)
    node.reply(message)


@node.on("read")
def read(message):
    node.reply(message, value=sum(added - subtracted for added, subtracted in sums.values()))


@node.on("merge")
def merge(message):
    for name, theirs in message["sums"].items():
        sums[name] = list(map(max, sums.get(name, [0, 0]), theirs))


def gossip_to_all():
    for other in node.others:
        node.send(other, "merge", sums=sums)


node.every(1, gossip_to_all)
node.run()
