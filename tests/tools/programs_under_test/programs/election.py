"""Members elect a leader. Each has one vote in a term, and remembers in a file whom it got.

python election.py ME OTHER ...
"""

import json
import random
import socket
import sys
import time

from durable import load, save

HEARTBEAT_S = 0.1
me, *others = sys.argv[1:]
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
link.bind(("", 7000))
votes, leads = {me}, False
term, vote = load("/vote", (0, None))


def notify(names, kind):
    """Send a message to other members. It may be lost."""
    for name in names:
        try:
            link.sendto(json.dumps([kind, me, term]).encode(), (name, 7000))
        except OSError:
            continue


def timeout_s():
    """Return until when to wait for a leader."""
    return time.monotonic() + random.uniform(3, 6) * HEARTBEAT_S


tick, deadline = 0.0, timeout_s()
while True:
    try:
        link.settimeout(max(0.001, tick - time.monotonic()))
        kind, sender, its_term = json.loads(link.recv(1000))
    except TimeoutError:
        tick = time.monotonic() + HEARTBEAT_S
        if not leads and time.monotonic() > deadline:
            term, vote, votes, deadline = term + 1, me, {me}, timeout_s()
            save("/vote", (term, vote))
        if vote == me:
            notify(others, "heartbeat" if leads else "candidate")
        continue
    if its_term > term:
        term, vote, leads = its_term, None, False
        save("/vote", (term, vote))
    if its_term < term:
        continue
    if kind == "heartbeat":
        deadline = timeout_s()
    elif kind == "candidate" and vote in (None, sender):
        vote, deadline = sender, timeout_s()
        save("/vote", (term, vote))
        notify([sender], "vote")
    elif kind == "vote":
        votes.add(sender)
        if len(votes) > len(sys.argv[1:]) / 2 and not leads:
            leads = True
            print(f"{me} leads in term {term}", flush=True)
