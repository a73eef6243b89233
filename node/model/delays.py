"""Counts the traffic on links between sites, and how exactly delayed packets were delivered."""

import msgspec

NOTICEABLE_S = 0.0005
"""A process always wakes a little late. Without this floor, every short delay would count as inexact."""
NOTICEABLE_FRACTION = 0.05
"""Lateness changes a user's figures if its mean exceeds both NOTICEABLE_S and this part of the mean delay."""
SAMPLE_MIN = 10
"""Fewer packets, such as those of ARP, show only that a process was once woken late."""


class LinkTraffic(msgspec.Struct, frozen=True, kw_only=True):
    """What one node has counted for one direction of a link. The link's load is the sum over all nodes."""

    source: str
    destination: str
    packets: int = 0
    bytes: int = 0
    """The IP packets that have got across, with the headers of VXLAN if they are an overlay's."""
    drops: int = 0
    """The packets of this node that the link has lost, or had no room for."""


class DelayTotals(msgspec.Struct, frozen=True, kw_only=True):
    """Sums over the packets that faults and links have delayed. True means need the sum over all nodes."""

    # One node may delay a packet, and another node deliver it.
    delay_s: float = 0.0
    """The sum of the delays that were asked for."""
    delivered: int = 0
    late_s: float = 0.0
    """The sum of the times by which the deliveries came after the end of their delays."""
    lost: int = 0
    """The packets that Shoal has lost because the delay line of the fast path had no room."""

    def __add__(self, other: DelayTotals) -> DelayTotals:
        return DelayTotals(
            delay_s=self.delay_s + other.delay_s,
            delivered=self.delivered + other.delivered,
            late_s=self.late_s + other.late_s,
            lost=self.lost + other.lost,
        )

    def __sub__(self, earlier: DelayTotals) -> DelayTotals:
        return DelayTotals(
            delay_s=self.delay_s - earlier.delay_s,
            delivered=self.delivered - earlier.delivered,
            late_s=self.late_s - earlier.late_s,
            lost=self.lost - earlier.lost,
        )

    @property
    def mean_delay_s(self) -> float:
        return self.delay_s / self.delivered if self.delivered else 0.0

    @property
    def mean_late_s(self) -> float:
        return self.late_s / self.delivered if self.delivered else 0.0

    @property
    def is_late(self) -> bool:
        """Whether packets were so late, or even lost, that a user's figures differ from what she set."""
        noticeable_s = max(NOTICEABLE_S, NOTICEABLE_FRACTION * self.mean_delay_s)
        return self.lost > 0 or (self.delivered >= SAMPLE_MIN and self.mean_late_s > noticeable_s)

    def describe_lateness(self) -> str:
        """Return a sentence without a full stop that gives the amount of lateness; "" if it is too small."""
        if not self.is_late:
            return ""
        if self.lost:
            return f"Shoal could not keep up: it has lost {self.lost:,} packets that it should have delayed"
        return (
            f"Shoal could not keep up: {self.delivered:,} delayed packets arrived "
            f"{1000 * self.mean_late_s:.1f} ms late on average, on top of a mean delay of "
            f"{1000 * self.mean_delay_s:.1f} ms"
        )
