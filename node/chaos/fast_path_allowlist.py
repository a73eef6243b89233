"""Holds the ports and peers whose traffic a node allows on the fast path (fast_path_policy.py)."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from ..datapath.segment import Port
from .kernel_effects import Effects


class ImpairedPath(NamedTuple):
    """What the kernel must do to the frames of a port, or to those to and from one peer node."""

    mtu: int
    outgoing: Effects
    incoming: Effects


@dataclass(frozen=True, slots=True)
class FastPathAllowlist:
    """The switchboard ports and peer nodes whose traffic a node allows on the fast path.

    Peer nodes are identified by their underlay address.
    """

    ports: Mapping[str, tuple[str, bytes]] = field(default_factory=dict)
    """Segment and hardware address of each port. The name of a segment is the same on all nodes."""
    nodes: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """By segment: the nodes with which its ports may exchange frames."""
    impaired: Mapping[tuple[str, str], ImpairedPath] = field(default_factory=dict)
    """By segment and peer node. These peers are allowed only if the kernel applies the effects."""
    impaired_ports: Mapping[str, ImpairedPath] = field(default_factory=dict)
    """By port. These ports are allowed only if the kernel applies the effects."""
    isolated: Mapping[str, tuple[str, bytes]] = field(default_factory=dict)
    """Like ``ports``, for those that reach only routers, as on docker_gwbridge."""
    has_host_nat: bool = False
    """Whether the kernel may apply the host's NAT."""

    def allows_more_peers_than(self, earlier: FastPathAllowlist) -> bool:
        """Return whether this allowlist permits traffic to a peer that the ``earlier`` one did not."""
        more = (set(now) - set(earlier.nodes.get(segment, ())) for segment, now in self.nodes.items())
        return (
            any(more)
            or self.has_host_nat > earlier.has_host_nat
            or not self.impaired.keys() <= earlier.impaired.keys()
        )


NONE = FastPathAllowlist()


class AllowlistDraft:
    """Collects the parts of an allowlist. A path of None stands for traffic that needs the switchboard."""

    def __init__(self) -> None:
        self.nodes: dict[str, list[str]] = {}
        self._ports: dict[str, tuple[str, bytes]] = {}
        self._isolated: dict[str, tuple[str, bytes]] = {}
        self._impaired: dict[tuple[str, str], ImpairedPath] = {}
        self._impaired_ports: dict[str, ImpairedPath] = {}

    def add_port(self, port: Port, segment: str, path: ImpairedPath | None) -> None:
        """Allow a port of a segment."""
        if path is None:
            return
        (self._isolated if port.isolated else self._ports)[port.name] = segment, port.mac
        if path.outgoing or path.incoming:
            self._impaired_ports[port.name] = path

    def add_peer(self, segment: str, peer: str, path: ImpairedPath | None) -> None:
        """Allow a segment's traffic to and from a node."""
        if path is None:
            return
        if not path.outgoing and not path.incoming:
            self.nodes[segment].append(peer)
        elif path.mtu:  # else the segment has no port here
            self._impaired[segment, peer] = path

    def finish(self, *, has_host_nat: bool) -> FastPathAllowlist:
        """Return the allowlist."""
        nodes = {segment: tuple(peers) for segment, peers in self.nodes.items()}
        return FastPathAllowlist(
            self._ports, nodes, self._impaired, self._impaired_ports, self._isolated, has_host_nat
        )
