"""Keeps the last hops of frames on all nodes, for failure reports.

node-1  app  encapsulate to 10.99.0.3 VNI 4097  IPv4 10.0.1.2 > 10.0.1.3 ICMP echo request ... LOST on the way
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from shoal.node.datapath.hop import Hop
from shoal.node.wire import show
from shoal.scenario.result import Line

KEPT = 200
SHOWN = 30
FLIGHT_S = 0.05
"""How long a frame may be in flight before it counts as lost."""
DROPPED, LOST = "DROPPED", "LOST"


class PacketLog:
    """A ring buffer of the last hops of frames. ``now()`` returns the seconds since the start."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._last: deque[tuple[float, str, Hop]] = deque(maxlen=KEPT)

    def add(self, node: str, hop: Hop, at: float | None = None) -> None:
        """Record a hop, at time ``at`` or now."""
        self._last.append((self._now() if at is None else at, node, hop))

    def lines(self) -> tuple[Line, ...]:
        """Return the last hops as text.

        Frames that were sent to another node but did not arrive are marked.
        """
        steps, now = sorted(self._last, key=lambda one: one[0]), self._now()
        shown = []
        for number, (at, node, hop) in enumerate(steps[-SHOWN:], start=max(0, len(steps) - SHOWN)):
            lost = hop.stage == "encapsulate" and at < now - FLIGHT_S and not _arrived(steps, number)
            shown.append(Line(at=at, who=node, what=describe_hop(hop, is_lost=lost)))
        return tuple(shown)


def _arrived(steps: list[tuple[float, str, Hop]], number: int) -> bool:
    """Return whether another node received the frame that was sent in hop ``number``."""
    sent_at, _, sent = steps[number]
    return any(
        hop.stage == "receive" and hop.frame == sent.frame and at > sent_at - FLIGHT_S for at, _, hop in steps
    )


def describe_hop(hop: Hop, *, is_lost: bool = False) -> str:
    """Describe one hop: the place, what happened to the frame there, and its headers."""
    _, *headers = show.layers(hop.frame)
    place = f"{hop.segment} {hop.port}".strip()
    what = hop.stage
    if hop.peer:
        what += f" {'to' if hop.stage == 'encapsulate' else 'from'} {hop.peer}"
    if hop.drop is not None:
        what = f"{DROPPED} as {hop.drop.value}"
    elif is_lost:
        what += f", {LOST} on the way"
    elif hop.peer:
        what += f", VNI {hop.vni}"
    return f"{place:<22} {what:<40} {' '.join(headers)}"
