"""Checks that no frame crosses from one network to another.

The invariant remembers the node and network segment on which each frame was sent. The frame may be delivered
only there or, once it is encapsulated in VXLAN, on the same segment of any host.
"""

from collections.abc import Iterable

from shoal.judge.verdict import Finding
from shoal.node.datapath.hop import ObservedFrameHop
from shoal.node.model.address import format_ip, is_in_subnet, is_link_local, parse_cidr
from shoal.node.model.network import GATEWAY_BRIDGE, INGRESS_SANDBOX
from shoal.node.wire import ethernet
from shoal.runs.checks.invariants.invariant import Invariant, ProblemKey
from shoal.testbed.snapshot import NetworkSnapshot, SwarmSnapshot

FRAMES_MAX = 100_000
"""The number of frames in each of the two generations of the cache of sent frames."""
ANYWHERE = ""
"""The wildcard node in a (node, segment) place, for a frame that was sent through a tunnel."""

Block = tuple[bytes, int]
"""A subnet as its first address and prefix length."""
SOURCES = {ethernet.IPV4: slice(26, 30), ethernet.IPV6: slice(22, 38)}
"""Where a frame has its source address, by EtherType."""


class NetworkIsolationInvariant(Invariant):
    """Checks that each Ethernet frame is delivered only in the network in which it was sent.

    A frame that no node was seen to send is assumed to come from outside the cluster.
    """

    name = "apart"
    description = (
        "A frame is delivered only in the network in which it was sent. No frame enters or leaves an "
        "internal network."
    )

    def __init__(self) -> None:
        super().__init__()
        self._places: dict[int, tuple[tuple[str, str], ...]] = {}
        """Where each frame was sent, by its hash."""
        self._older: dict[int, tuple[tuple[str, str], ...]] = {}
        self._has_forgotten = False
        self._unchecked = 0
        self._foreign: dict[tuple[str, str], list[tuple[str, Block]]] = {}
        """For each bridge network, by node and name: the address blocks of the node's other bridges."""
        self._made_of: tuple[object, object] = (None, None)
        self._own: dict[tuple[str, str], list[Block]] = {}
        """For each internal network, by node and name: the only addresses that may send there."""
        self._gateways: set[tuple[str, str]] = set()
        """Each node with the addresses on its bridges that no container has. The host answers from those."""

    def find_violations(self, snapshot: SwarmSnapshot) -> Iterable[Finding]:
        """Cache the subnets of bridge and internal networks, against which later frames are checked."""
        made_of = snapshot.networks, tuple(snapshot.nodes)
        if made_of == self._made_of:
            return ()
        self._made_of = made_of
        self._foreign, self._own = {}, {}
        self._gateways = {
            (network.scope, address) for network in snapshot.networks for address in network.reserved
        }
        for node in snapshot.nodes:
            bridges = [n for n in snapshot.networks if n.driver == "bridge" and n.scope == node]
            for bridge in bridges:
                self._foreign[node, bridge.name] = [
                    (other.name, block)
                    for other in bridges
                    if other is not bridge
                    for block in _parse_subnets(other)
                    if (4 if len(block[0]) == 4 else 6) not in (*bridge.routed, *other.routed)
                ]
            for network in snapshot.networks:
                if network.internal and network.scope in ("swarm", node):
                    self._own[node, network.name] = _parse_subnets(network)
        return ()

    def check_frame_hop(self, node: str, hop: ObservedFrameHop) -> Iterable[Finding]:
        if hop.forwarding_stage in ("transmit", "answer"):
            self._record_frame_origin(hop.frame, (node, hop.segment_name))
        elif hop.forwarding_stage == "encapsulate":
            self._record_frame_origin(hop.frame, (ANYWHERE, hop.segment_name))
        elif hop.forwarding_stage == "deliver" and (wrong := self._describe_wrong_delivery(node, hop)):
            return self._report_once(hop.at, *wrong)
        return ()

    def _report_once(self, at: float, cause: str, what: str) -> list[Finding]:
        """Return a list with a finding for the violation ``what``, or [] if it was already reported."""
        if (key := ProblemKey(cause, what)) in self._reported:
            return []
        self._reported[key] = None
        return [self.make_finding(at, what, cause)]

    def _record_frame_origin(self, frame: bytes, place: tuple[str, str]) -> None:
        places = self._origins_of_frame(frame)
        if len(self._places) >= FRAMES_MAX:
            self._has_forgotten = bool(self._older)
            self._places, self._older = {}, self._places
        self._places[hash(frame)] = places if place in places else (*places, place)

    def _origins_of_frame(self, frame: bytes) -> tuple[tuple[str, str], ...]:
        return self._places.get(hash(frame)) or self._older.get(hash(frame), ())

    def undecided_reasons(self) -> Iterable[str]:
        if self._unchecked:
            yield f"{self._unchecked:,} frames were delivered after it had forgotten where they were sent"

    def _describe_wrong_delivery(self, node: str, hop: ObservedFrameHop) -> tuple[str, str] | None:
        """Return the cause and the message if a frame must not be delivered here; otherwise None."""
        places = self._origins_of_frame(hop.frame)
        if self._has_forgotten and not places:
            self._unchecked += 1
        if places and (node, hop.segment_name) not in places and (ANYWHERE, hop.segment_name) not in places:
            sent = ", ".join(f"{segment} on {where or 'any host'}" for where, segment in places)
            return "other segment", (
                f"a frame sent in {sent} was delivered "
                f"to {hop.bridge_port_name} in {hop.segment_name} on {node}"
            )
        frame = hop.frame
        name = hop.segment_name.partition("/")[0]
        if frame[12:14] not in SOURCES or hop.bridge_port_name.partition("/")[0] == node:
            return None  # the host's own firewall decides about these
        source = frame[SOURCES[frame[12:14]]]
        delivered = f"was delivered to {hop.bridge_port_name} on {node} in {name}"
        if not any(source) or is_link_local(source):
            return None  # no router forwards these
        if name == GATEWAY_BRIDGE and hop.bridge_port_name.partition("/")[0] == INGRESS_SANDBOX:
            return None  # the DNAT of a service's port leads there from every bridge, and keeps the source
        for other, block in self._foreign.get((node, name), ()):
            if is_in_subnet(source, *block) and (node, format_ip(source)) not in self._gateways:
                return "other bridge", f"a frame from {format_ip(source)} (network {other}) {delivered}"
        own = self._own.get((node, name))
        if own is not None and not any(is_in_subnet(source, *block) for block in own):
            return "internal", f"a frame from {format_ip(source)} {delivered}, which is an internal network"
        return None


def _parse_subnets(network: NetworkSnapshot) -> list[Block]:
    return [parse_cidr(subnet) for subnet in network.subnets]
