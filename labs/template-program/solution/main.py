"""Each node tells all others its largest number, once a second."""

from node import Node

node = Node()
numbers = {0}


def tell():
    for other in node.others:
        node.send(other, "news", number=max(numbers))


@node.on("news")
def news(message):
    numbers.add(message["number"])


@node.on("offer")
def offer(message):
    news(message)
    node.reply(message)


@node.on("largest")
def largest(message):
    node.reply(message, number=max(numbers))


node.every(1, tell)
node.run()
