"""Tells for how long the translated connections on the fast path have been idle, from their counters.

A set with timeouts would be exact, but to update it costs each frame a lookup and a write to shared memory.
"""

import re
import time

from ...keeper.nftables import NftCommandRunner

_ELEMENT = re.compile(r"([\d.]+ \. [\d.]+ \. \d+ \. \d+) counter packets ([1-9]\d*)")


class IdleTimeReader:
    """Reads a map whose elements have counters, and whose keys end with the addresses and ports of a flow."""

    def __init__(self, packet_filter: NftCommandRunner, name: str) -> None:
        self._filter, self._name = packet_filter, name
        self._first_seen: dict[tuple[str, str], float] = {}
        """When each flow was first read with its present number of packets."""

    def read(self) -> dict[str, float]:
        """Return the idle seconds of each flow that has had a frame, by its name in nftables notation.

        A frame counts as sent when a reading first shows it. Raises OSError.
        """
        counted, now = _ELEMENT.findall(self._filter.run_commands(f"list map {self._name}")), time.monotonic()
        self._first_seen = {element: self._first_seen.get(element, now) for element in counted}
        idle: dict[str, float] = {}
        for (flow, _), seen in self._first_seen.items():  # two interfaces can have the same flow
            idle[flow] = min(now - seen, idle.get(flow, now - seen))
        return idle
