"""Puts the hops that several nodes have captured in one order, and on one clock."""

from collections import defaultdict, deque
from collections.abc import Collection, Mapping

from shoal.cluster.capture.hops import Hop


def put_on_one_clock(hops: Collection[Hop], offsets_ns: Mapping[str, int]) -> None:
    """Add each node's offset to the times of its hops, so that no frame arrives before it was sent.

    A measured offset can be wrong by more than a frame takes between two machines. So the offsets are raised
    until they fit the frames, as in the algorithm of Bellman and Ford.
    """
    offsets = dict(offsets_ns)
    for _ in offsets_ns:
        for arrival in hops:
            if (sender := arrival.previous) is not None and sender.node != arrival.node:
                least = sender.at_ns + offsets[sender.node] + 1 - arrival.at_ns
                offsets[arrival.node] = max(offsets[arrival.node], least)
    for hop in hops:
        hop.at_ns += offsets[hop.node]


def in_causal_order(hops: Collection[Hop]) -> list[Hop]:
    """Sort hops so that each node's keep their order, and none comes before the one that it follows."""
    queues: defaultdict[str, deque[Hop]] = defaultdict(deque)
    for hop in sorted(hops, key=lambda hop: hop.number):
        queues[hop.node].append(hop)
    ordered, waiting = [], set(hops)
    while waiting:
        heads = (queue[0] for queue in queues.values() if queue)
        hop = min(heads, key=lambda head: (head.previous in waiting, head.at_ns, head.node))
        ordered.append(queues[hop.node].popleft())
        waiting.remove(hop)
    return ordered
