"""The node's side of counting.py: asks for the kernel's counts, and passes them on to the node's meter."""

import math
from collections import Counter
from collections.abc import Callable
from time import monotonic
from typing import Any

from msgspec.structs import replace

from ...metering.meter import FlowMeter
from ...model.address import parse_ip
from ...model.flows import AddressedFlow
from ..veth.wire import VethFrameRelay
from .pairs import ForwardingRequest

ASK_S = 0.9
"""The least time between two questions: just below the second between two polls of the live page."""


class FastPathFlowReader:
    """Adds the request to count to a node's statements. ``send_soon`` causes a statement."""

    def __init__(self, meter: FlowMeter, wires: VethFrameRelay, send_soon: Callable[[], None]) -> None:
        self._meter, self._wires, self._send_soon = meter, wires, send_soon
        self._asked_at = -math.inf
        self._is_due = self._is_stated = False
        self._totals: dict[tuple[Any, ...], int] = {}
        meter.ask_fast_path = self._ask

    def _ask(self) -> None:
        if monotonic() >= self._asked_at + ASK_S:
            self._asked_at, self._is_due = monotonic(), True
            self._send_soon()

    def withdraw_if_unwanted(self) -> None:
        """Have the kernel's rules removed, if nobody reads the meter any more."""
        if self._is_stated and not self._meter.is_counting():
            self._send_soon()

    def add_question(self, statement: ForwardingRequest) -> ForwardingRequest:
        """Return the statement with the request to count, while the meter is counting."""
        self._is_stated = self._meter.is_counting()
        if not self._is_stated:
            return statement
        asks, self._is_due = self._is_due, False
        names = tuple(self._wires.numbers) if asks else None
        return replace(statement, counted_ports=tuple(sorted(self._meter.ports)), asks_counts_of=names)

    def apply_response(self, response: dict[str, Any]) -> None:
        """Pass on by how much the kernel's totals have grown."""
        if "counts" not in response:
            return
        at, rows = response["counts"]
        if rows is None:
            self._meter.forget_fast_path_counts()
            return
        before, self._totals = self._totals, {tuple(row[:-1]): row[-1] for row in rows}
        grown: Counter[AddressedFlow] = Counter()
        for key, total in self._totals.items():
            # A flow is in two sets if some of its frames were delayed, and others were not.
            sighting, interface, source, destination, *ports, _set_name = key
            earlier, end = before.get(key, 0), self._wires.ends.get(self._wires.numbers.get(interface, 0))
            if end is not None and total != earlier:
                flow = AddressedFlow(sighting, end.port, parse_ip(source), parse_ip(destination), *ports)
                grown[flow] += total - earlier if total > earlier else total  # an idle element expires
        self._meter.add_fast_path_counts(grown, max(0.0, monotonic() - at))

    def close(self) -> None:
        """Tell the meter that all frames pass the switchboard from now on."""
        if self._meter.ask_fast_path == self._ask:
            self._meter.ask_fast_path = None
