"""Puts the hops that several machines have captured on one clock."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace

from shoal.cluster.capture.walk import PacketTraceStep


def on_one_clock(steps: Sequence[PacketTraceStep], offsets_ns: Mapping[str, int]) -> list[PacketTraceStep]:
    """Add each node's offset to the times of its hops, so that no frame arrives before it was sent.

    A measured offset can be wrong by more than a frame takes between two machines. So the offsets are raised
    until they fit the frames, as in the algorithm of Bellman and Ford.
    """
    sent = [step for step in steps if step.point.stage == "encapsulate"]
    times_sent = Counter(frame for frame, _ in {(step.frame, step.at_ns) for step in sent})
    senders = {step.frame: step for step in sent if times_sent[step.frame] == 1}
    arrivals = [step for step in steps if step.point.stage == "receive" and step.frame in senders]
    offsets = dict(offsets_ns)
    for _ in offsets_ns:
        for arrival in arrivals:
            sender = senders[arrival.frame]
            least = sender.at_ns + offsets[sender.node] + 1 - arrival.at_ns
            offsets[arrival.node] = max(offsets[arrival.node], least)
    return [replace(step, at_ns=step.at_ns + offsets[step.node]) for step in steps]
