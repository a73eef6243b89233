"""Heartbeats by gossip (van Renesse, Minsky and Hayden, "A gossip-style failure detection service", 1998)."""

import random
import time

from node import Node, load, save

FANOUT, TIMEOUT_S = 4, 7
node = Node()
start = load("starts", 0) + 1
save("starts", start)
beats, heard_at = {}, {}


def is_alive(name):
    return name == node.id or time.monotonic() - heard_at[name] < TIMEOUT_S


@node.on("init")
def init(message):
    for name in node.ids:
        beats[name], heard_at[name] = [0, 0], time.monotonic()


@node.on("members")
def members(message):
    node.reply(message, alive=[name for name in node.ids if is_alive(name)])


@node.on("gossip")
def gossip(message):
    for name, theirs in message["beats"].items():
        if theirs > beats[name]:
            beats[name], heard_at[name] = theirs, time.monotonic()


def beat():
    beats[node.id] = [start, beats[node.id][1] + 1]
    for other in random.sample(node.others, min(FANOUT, len(node.others))):
        node.send(other, "gossip", beats=beats)


node.every(1, beat)
node.run()
