"""Defines what every kind of fault must say about itself. The kinds are in the folder impairments/."""

import math
from abc import ABC, abstractmethod
from dataclasses import dataclass
from enum import StrEnum
from typing import ClassVar, NamedTuple

from ..interfaces import Channel
from .planes import Plane as Plane

PLANE_OF = {Channel.DATA: Plane.DATA, Channel.CABLE: Plane.CABLE}
BETWEEN_NODES = (Plane.DATA, Plane.CABLE, Plane.CONTROL)
"""The default planes of a fault, if its kind can apply to them."""
OWN_PLANES = (Plane.CONTROL, Plane.STORE, Plane.TELEMETRY)
"""The traffic of the nodes themselves."""
FRAME_PLANES = (Plane.DATA, Plane.CABLE, Plane.CONTAINERS)
"""The planes that carry Ethernet frames."""
TRAFFIC_PLANES = (*BETWEEN_NODES, Plane.STORE, Plane.TELEMETRY, Plane.NAMES, Plane.CONTAINERS)
"""The planes that carry frames, and those whose requests and responses can only be lost or delayed."""


class Mode(StrEnum):
    """How a partition blocks traffic: silently, or with an error."""

    DROP = "drop"
    """The sender learns nothing."""
    REJECT = "reject"
    """The sender gets an error at once."""


class Flows(StrEnum):
    """Selects which connections a partition cuts, such as only new or only established ones."""

    ALL = "all"
    ESTABLISHED = "established"
    """Connections that carried traffic before the fault began.

    New connections work, as with a stale table.
    """
    NEW = "new"
    """New connections. Established ones continue, as behind a stateful firewall."""
    PAYLOAD = "payload"
    """The data of all TCP connections. Handshakes and acknowledgments pass."""


class KernelEffect(NamedTuple):
    """What the kernel's fast path can do to frames: lose them at random, limit their rate, and delay them."""

    loss: float = 0.0
    bits_per_s: float = 0.0
    """0 stands for no limit."""
    queue_bytes: int = 0
    delay_s: float = 0.0


@dataclass(frozen=True)
class Kind(ABC):
    """A kind of fault. Its fields are its parameters, and invalid values raise InvalidParameter."""

    planes: ClassVar[tuple[Plane, ...]]
    """The planes to which it can apply."""

    @abstractmethod
    def describe(self) -> str:
        """Describe the fault for users, without its scope and duration."""

    def description_suffix(self) -> str:
        """Return the words that follow the scope in a description, such as ", refused at once"."""
        return ""

    @property
    @abstractmethod
    def breaks_connections(self) -> bool:
        """Whether the automatic checks excuse a program that loses its connections under this fault."""

    @property
    def kernel_effect(self) -> KernelEffect | None:
        """The effect with which the kernel can stand in for the whole fault.

        With None, the kernel cannot, so the traffic in the fault's scope leaves the fast path.
        """
        return None

    @property
    def rejects(self) -> bool:
        """Whether it answers senders with errors, which ``TrafficAttributes.is_error`` must then mark."""
        return False

    @property
    def needs_connection_tracking(self) -> bool:
        """Whether it reads ``TrafficAttributes.tracked``."""
        return False

    @property
    def ordered_delay_s(self) -> float:
        """The longest delay of a fault that varies its delay but promises to keep packets in order; else 0.

        The simulator's own random latencies then keep the order, too.
        """
        return 0.0

    def next_blocking_time(self, start: float, now: float) -> float:
        """Return when a fault that began at ``start`` next cuts all connections; inf if never.

        The time is ``now`` during a cut. Random loss is no cut, even at a rate of 100 %.
        """
        return math.inf

    def stops_all_traffic(self, start: float, now: float) -> bool:
        """Return whether nothing passes a fault that began at ``start``, so that hosts give up their peer."""
        return self.next_blocking_time(start, now) <= now

    @property
    def is_steady_cut(self) -> bool:
        """Whether it cuts all connections from its start to its end."""
        return (
            self.next_blocking_time(start=0, now=0) == 0 and self.next_change_time(start=0, now=0) == math.inf
        )

    def next_change_time(self, start: float, now: float) -> float:
        """Return when a fault that began at ``start`` next switches itself on or off; inf if never."""
        return math.inf


def default_planes(kind: Kind | type[Kind], *, selects_packets: bool = False) -> tuple[Plane, ...]:
    """Return the planes that a fault of this kind applies to by default.

    ``selects_packets`` says whether the fault is limited to certain containers, protocols or ports.
    """
    if selects_packets and Plane.CLOCK not in kind.planes:
        return (Plane.CONTAINERS,)
    return tuple(plane for plane in kind.planes if plane in BETWEEN_NODES) or kind.planes
