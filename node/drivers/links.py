"""Takes the links of a host's containers down and up, as a cable is pulled and put back.

A link joins the interface of a sandbox to a port of the switchboard. While it is down, the interface has no
carrier but keeps its addresses and routes, and the port drops frames with the reason ``port_down``.
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from enum import Enum, auto

from ..datapath.segment import Port
from ..stack.sandbox import Sandbox


class Cause(Enum):
    """What holds a link down. The link is up again when no cause is left."""

    FAULT = auto()
    HOST_VETH = auto()
    """A program on the host network has set the host's end of the veth pair down."""


@dataclass(eq=False)
class Link:
    """The connection between an interface of a sandbox and its port."""

    port: Port
    sandbox: Sandbox
    interface: str
    causes: set[Cause] = field(default_factory=set)
    was_never_up: bool = False
    """Whether it has been down since it was made, so that its neighbours have missed its announcements."""


class LinkTable:
    """Knows the links of a host, and why some are down."""

    def __init__(self) -> None:
        self.by_port: dict[str, Link] = {}
        self.on_added: Callable[[], None] = lambda: None
        """Called before a new link carries its first frame."""
        self.on_changed: Callable[[], None] = lambda: None
        """Called when ports have gone down or up, so that the fast path can follow."""

    def add(self, port: Port, sandbox: Sandbox, interface: str) -> None:
        """Register the link of a new interface."""
        link = self.by_port[port.name] = Link(port, sandbox, interface)
        self.on_added()
        link.was_never_up = bool(link.causes)

    def remove(self, port: Port) -> None:
        """Forget the link of an interface that is removed."""
        if (link := self.by_port.get(port.name)) is not None and link.port is port:
            del self.by_port[port.name]

    def hold_down(self, cause: Cause, ports: Collection[str]) -> None:
        """Let ``cause`` hold down the links of exactly these ports, which are given by name."""
        lowered, raised = [], []
        for name, link in self.by_port.items():
            was_down = bool(link.causes)
            if name in ports:
                link.causes.add(cause)
            else:
                link.causes.discard(cause)
            if link.causes and not was_down:
                lowered.append(link)
            elif was_down and not link.causes:
                raised.append(link)
        if not (lowered or raised):
            return
        for link in lowered:
            link.port.up = False
            if link.port.segment is not None:
                link.port.segment.bridge.addresses.forget_macs_of_destination(link.port)
        for link in raised:
            _restore(link)
        self.on_changed()
        for link in lowered:  # only now, because the fast path would lose frames there without counting them
            link.sandbox.set_carrier(link.interface, has_carrier=False)


def _restore(link: Link) -> None:
    link.port.up = True
    link.sandbox.set_carrier(link.interface, has_carrier=True)
    if link.was_never_up:  # the address may have had another MAC address before
        link.was_never_up = False
        link.sandbox.announce_addresses(link.interface)
