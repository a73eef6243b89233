"""Each neighbour gets the values that it has not confirmed, a few times a second."""

from node import Node

node = Node()
known = set()
unconfirmed = {}


def learn(values, source):
    new = set(values) - known
    known.update(new)
    for neighbour, waiting in unconfirmed.items():
        if neighbour != source:
            waiting.update(new)


def gossip_to(neighbour):
    values = sorted(unconfirmed[neighbour])

    def confirmed(reply):
        unconfirmed[neighbour].difference_update(values)

    node.call(neighbour, "gossip", confirmed, values=values)


def gossip_to_all():
    for neighbour, waiting in unconfirmed.items():
        if waiting:
            gossip_to(neighbour)


@node.on("topology")
def topology(message):
    unconfirmed.update({neighbour: set() for neighbour in message["topology"][node.id]})
    node.reply(message)


@node.on("broadcast")
def broadcast(message):
    learn([message["message"]], message["src"])
    node.reply(message)


@node.on("gossip")
def gossip(message):
    learn(message["values"], message["src"])
    node.reply(message)


@node.on("read")
def read(message):
    node.reply(message, messages=sorted(known))


node.every(0.4, gossip_to_all)
node.run()
