"""Chooses a leader among some members, with the votes of a majority, as Raft does.

python election.py NAME OTHER ...       run the member NAME
"""

import json
import random
import select
import socket
import sys
import time
from contextlib import suppress

PORT, HEARTBEAT_S = 5000, 0.1
me, *others = sys.argv[1:]

term, voted_for, votes, leads = 0, None, set(), False
messages = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
messages.bind(("", PORT))


def send(to, kind):
    """Send a message to another member. A member that is down has no address."""
    with suppress(OSError):
        messages.sendto(json.dumps([kind, term, me]).encode(), (to, PORT))


def next_deadline():
    """Return until when it waits for a leader. It is random, so that few members ask for votes together."""
    return time.monotonic() + random.uniform(3, 6) * HEARTBEAT_S


deadline = next_deadline()
while True:
    if leads:
        for member in others:
            send(member, "heartbeat")
        deadline = time.monotonic() + HEARTBEAT_S
    elif time.monotonic() >= deadline:
        term, voted_for, votes = term + 1, me, {me}
        for member in others:
            send(member, "vote for me")
        deadline = next_deadline()

    while select.select([messages], [], [], max(0, deadline - time.monotonic()))[0]:
        kind, its_term, sender = json.loads(messages.recv(1000))
        if its_term > term:
            term, voted_for, leads = its_term, None, False
        if its_term < term:
            continue
        if kind == "heartbeat":
            deadline = next_deadline()
        elif kind == "vote for me" and voted_for in (None, sender):
            voted_for = sender
            send(sender, "yes")
            deadline = next_deadline()
        elif kind == "yes" and not leads:
            votes.add(sender)
            if len(votes) > len(others) / 2:
                leads = True
                print("leader of term", term, flush=True)
                break
