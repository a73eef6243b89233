"""Each post carries a vector clock, and waits until all before it are shown."""

from node import Node

node = Node()
clock, shown, waiting, unconfirmed = {}, {}, {}, {}


@node.on("init")
def init(message):
    clock.update(dict.fromkeys(node.ids, 0))


@node.on("post")
def post(message):
    clock[node.id] += 1
    shown[message["text"]] = dict(clock)
    for other in node.others:
        unconfirmed[other, message["text"]] = True
        offer(other, message["text"])
    node.reply(message)


def offer(other, text):
    node.call(
        other, "offer", lambda reply: unconfirmed.pop((other, text), None), text=text, clock=shown[text]
    )


def offer_again():
    for other, text in unconfirmed:
        offer(other, text)


def is_next(author, its):
    return its[author] == clock[author] + 1 and all(
        its[name] <= clock[name] for name in its if name != author
    )


@node.on("offer")
def offered(message):
    if message["text"] not in shown:
        waiting[message["text"]] = message["src"], message["clock"]
    while ready := [text for text in waiting if is_next(*waiting[text])]:
        author, shown[ready[0]] = waiting.pop(ready[0])
        clock[author] += 1
    node.reply(message)


@node.on("read")
def read(message):
    node.reply(message, texts=list(shown))


@node.on("compare")
def compare(message):
    a, b = shown[message["a"]], shown[message["b"]]
    if all(a[name] <= b[name] for name in a):
        node.reply(message, order="before")
    elif all(a[name] >= b[name] for name in a):
        node.reply(message, order="after")
    else:
        node.reply(message, order="concurrent")


node.every(1, offer_again)
node.run()
