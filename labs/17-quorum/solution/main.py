"""Attiya, Bar-Noy and Dolev (1995), for many writers. A version is [counter, a random number]."""

import random

from node import Node, load, save

node = Node()
copies = load("copies", {})
NOTHING = [[0, 0], None]


def ask_majority(kind, then, **fields):
    replies = {}

    def answered(reply):
        if 2 * len(replies) <= len(node.ids):
            replies[reply["src"]] = reply
            if 2 * len(replies) > len(node.ids):
                then(replies.values())

    for name in node.ids:
        node.call(name, kind, answered, **fields)


@node.on("get")
def get(message):
    node.reply(message, copy=copies.get(message["key"], NOTHING))


@node.on("put")
def put(message):
    if message["copy"][0] > copies.get(message["key"], NOTHING)[0]:
        copies[message["key"]] = message["copy"]
        save("copies", copies)
    node.reply(message)


@node.on("read")
@node.on("write")
def request(message):
    key = str(message["key"])

    def found(replies):
        version, value = max((reply["copy"] for reply in replies), key=lambda copy: copy[0])
        if message["type"] == "write":
            version, value = [version[0] + 1, random.getrandbits(50)], message["value"]
        ask_majority("put", lambda replies: node.reply(message, value=value), key=key, copy=[version, value])

    ask_majority("get", found, key=key)


node.run()
