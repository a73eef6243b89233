"""Lets some processes in containers count as callers from outside the cluster, such as a project's tests.

The SYN of a new connection waits until its process is known. If that process is an outside caller, the SYN
gets a mark, and the connection is followed at its callee's port, like any other connection from outside.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple

from ...datapath.counters import Counters
from ...datapath.segment import Port
from ...wire import tcp
from ...wire.tcp_head import TcpHeaderFields, peek_tcp_header
from ..places import ContainerLocation, ContainerLocator
from .outside_mark import with_outside_mark
from .tracker import CallTracker


class Owners(NamedTuple):
    """Whose sockets are at the ends of a new connection."""

    is_caller_outside: bool
    is_for_service: bool = True
    """Whether a connection over the loopback is meant for the container's own programs."""


type FindOwners = Callable[[TcpHeaderFields, Callable[[Owners], None]], None]
"""Takes a SYN, and calls its second argument with the answer, at once or later."""


@dataclass(slots=True, eq=False)
class LoopbackPort(Port):
    """Stands for the loopback of a container. ``deliver`` hands a frame to its receiver in there."""


@dataclass(eq=False, repr=False)
class OutsideCallers:
    """Marks the connections of outside callers, and shows their loopback connections to the tracker."""

    _calls: CallTracker
    _places: ContainerLocator
    _counters: Counters
    _send_on: Callable[[ContainerLocation, Port, bytes], None]
    namespaces: dict[str, FindOwners] = field(default_factory=dict)
    """The network namespaces that have outside callers now, by the id of the container that owns them."""

    def holds(self, place: ContainerLocation, port: Port, frame: bytes) -> bool:
        """Return whether a container's frame is a SYN that is forwarded once its process is known."""
        if (
            place.owner not in self.namespaces
            or (head := peek_tcp_header(frame)) is None
            or not _is_syn(head)
        ):
            return False
        self._counters.held += 1
        self.namespaces[place.owner](head, partial(self._release, place, port, frame))
        return True

    def _release(self, place: ContainerLocation, port: Port, frame: bytes, owners: Owners) -> None:
        self._counters.held -= 1
        self._send_on(place, port, with_outside_mark(frame) if owners.is_caller_outside else frame)

    def pass_loopback_frame(self, owner: str, port: LoopbackPort, frame: bytes) -> None:
        """Deliver a TCP frame of a container's loopback, unless a fault of calls takes care of it."""
        if (head := peek_tcp_header(frame)) is None:
            port.deliver(frame, 0.0)
        elif _is_syn(head) and owner in self.namespaces:
            self.namespaces[owner](head, partial(self._open_loopback_connection, owner, port, frame))
        elif self._calls.is_followed((port, head.source, head.destination)):
            self._show_and_deliver(owner, port, frame, is_from_service=True)
        elif self._calls.is_followed((port, head.destination, head.source)) and not _is_syn(head):
            self._show_and_deliver(owner, port, frame, is_from_service=False)
        else:
            port.deliver(frame, 0.0)

    def _open_loopback_connection(self, owner: str, port: LoopbackPort, frame: bytes, owners: Owners) -> None:
        if owners.is_caller_outside and owners.is_for_service:
            self._show_and_deliver(owner, port, with_outside_mark(frame), is_from_service=False)
        else:
            port.deliver(frame, 0.0)

    def _show_and_deliver(
        self, owner: str, port: LoopbackPort, frame: bytes, *, is_from_service: bool
    ) -> None:
        place = self._places.find_by_owner(owner)
        if not (place.names and self._calls.observe(place, port, frame, is_outgoing=is_from_service)):
            port.deliver(frame, 0.0)


def _is_syn(head: TcpHeaderFields) -> bool:
    return head.flags & (tcp.SYN | tcp.ACK) == tcp.SYN
