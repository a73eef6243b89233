"""Builds statements: the messages that tell the fast path which of a node's traffic it may forward.

It also passes the kernel's statistics from the responses to the node's faults and balancers.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from socket import inet_ntoa
from time import monotonic
from typing import Any

from msgspec.structs import replace

from ...chaos.connections import FlowId
from ...chaos.fast_path_allowlist import FastPathAllowlist, ImpairedPath
from ...chaos.fast_path_policy import FastPathPolicy
from ...chaos.kernel_effects import KernelCounts
from ...chaos.translations import LocatedTranslation, RouterSide
from ...model.address import parse_ip
from ...model.delays import DelayTotals
from ...stack.translation.flow import End
from ..veth.wire import VethFrameRelay
from .delays.cells import CellTable
from .pairs import (
    CELL_BITS,
    Effect,
    ForwardingRequest,
    ImpairedLink,
    Neighbor,
    Port,
    RequestedForwardingEntry,
    StatedTranslation,
    TcpPeer,
)

DESTINATIONS_MAX = 4096
"""Limit per node. A full table is cleared, and its entries are learned again."""
IDLE_TIMES_S = 5.0
"""Time between two reads of the idle times of connections, and so their precision (idle_times.py)."""


@dataclass(eq=False, repr=False)
class ForwardingRequestBuilder:
    """Builds the messages that tell the fast path process which of a node's traffic it may forward.

    ``_node`` is the number that the fast path process has assigned to the node.
    """

    _policy: FastPathPolicy
    _wires: VethFrameRelay
    _node: int
    _cells: CellTable
    _has_effects: bool
    _has_translations: bool
    _idle_times_asked = -math.inf
    _flows_asked_for = 0
    """The sequence number of the fault for which the last statement has asked for flows."""
    _translations: Sequence[LocatedTranslation] = ()
    """Those of the last statement."""

    @property
    def should_request_idle_times(self) -> bool:
        """Whether it is time to ask the kernel again how long the fast path's connections have been idle.

        The balancer needs the answer so that it does not expire active connections. If a fault speeds up the
        node's clock, connections expire sooner, so the kernel is asked more often.
        """
        return (monotonic() - self._idle_times_asked) * max(1.0, self._policy.clock_rate()) >= IDLE_TIMES_S

    def build_request(self, number: int, permission: FastPathAllowlist) -> ForwardingRequest:
        """Build a message for the fast path process, with the sequence number ``number``.

        The message lists the ports that may bypass the switchboard, and requests a forwarding entry for each
        destination to which these ports have sent frames.
        """
        ends, destinations = self._wires.ends, self._wires.destinations
        isolated = permission.isolated if self._has_translations else {}
        allowed = {**permission.ports, **isolated}
        self._cells.begin_statement(monotonic())
        ports = {}
        for index, end in ends.items():
            if end.port not in allowed:
                continue
            port = Port(allowed[end.port][0], allowed[end.port][1].hex(":"), end.port in isolated)
            if (path := permission.impaired_ports.get(end.port)) is None:
                ports[index] = port
            elif (sides := self._state_effects(path)) is not None:
                ports[index] = replace(port, outgoing=sides[0], incoming=sides[1], mtu=path.mtu)
        if len(destinations) > DESTINATIONS_MAX:
            destinations.clear()
        wanted = []
        for interface, mac in list(destinations):
            if interface not in ends:
                del destinations[interface, mac]
            elif interface not in ports or mac[0] & 1:
                continue  # the policy excludes this port, or the address is multicast
            elif node := self._policy.destination_node_address(ends[interface].port, mac):
                wanted.append(RequestedForwardingEntry(interface, mac.hex(":"), node))
            else:  # unknown destination: a program that invents addresses must not fill the table
                del destinations[interface, mac]
        self._flows_asked_for = self._policy.connection_tracker.newest_fault
        return ForwardingRequest(
            number=number,
            ports=ports,
            nodes={port.segment: permission.nodes[port.segment] for port in ports.values()},
            wanted=tuple(wanted),
            asks_flows=not self._policy.connection_tracker.are_fast_path_flows_imported,
        )

    def add_translations(
        self, statement: ForwardingRequest, permission: FastPathAllowlist
    ) -> ForwardingRequest:
        """Return a copy of a forwarding request with the NAT that the node's routers leave to the kernel."""
        self._translations = list(self._policy.list_translations(permission))
        segments = {
            side.segment for located in self._translations for side in (located.client, located.server)
        }
        if asks := self.has_connections and self.should_request_idle_times:
            self._idle_times_asked = monotonic()
        return replace(
            statement,
            nodes=statement.nodes
            | {name: permission.nodes[name] for name in segments & permission.nodes.keys()},
            translations=tuple(map(_state_translation, self._translations)),
            asks_idle_times=asks,
        )

    @property
    def has_connections(self) -> bool:
        """Whether the last statement has offloaded a connection."""
        return any(located.keep_alive for located in self._translations)

    def add_impaired_links(
        self, statement: ForwardingRequest, permission: FastPathAllowlist
    ) -> ForwardingRequest:
        """Return a copy of a forwarding request with the peers whose frames meet effects."""
        alike: dict[tuple[str, ImpairedPath], set[str]] = {}
        for (segment, node), path in permission.impaired.items():
            if segment in statement.nodes:
                alike.setdefault((segment, path), set()).add(node)
        links = []
        for (segment, path), nodes in alike.items():
            if (sides := self._state_effects(path)) is not None:
                links.append(ImpairedLink(segment, frozenset(nodes), path.mtu, *sides))
        return replace(statement, impaired=tuple(links))

    def _state_effects(self, path: ImpairedPath) -> tuple[tuple[Effect, ...], tuple[Effect, ...]] | None:
        """Return the outgoing and the incoming effects of a path; None if the kernel cannot have them."""
        if not self._has_effects:
            return None
        stated = []
        for effect, account, header_bytes, link in (*path.outgoing, *path.incoming):
            if (cell := self._cells.cell_of(account)) is None:
                return None
            stated.append(Effect(self._node << CELL_BITS | cell, *effect, header_bytes, link))
        return tuple(stated[: len(path.outgoing)]), tuple(stated[len(path.outgoing) :])

    def read_delay_line_counts(self) -> None:
        """Pass what the delay line has counted on to the node's faults and links."""
        delays = self._cells.pass_counts_on()
        if delays != DelayTotals():
            self._policy.record_kernel_delays(delays)

    def apply_response(self, response: dict[str, Any]) -> None:
        """Pass the kernel's statistics from a response of the fast path process on to the node.

        Faults get the counts of dropped frames and the recent flows. Routers get the idle times of their
        connections.
        """
        for effect_id, matched, hits in response.get("losses", ()):
            account = self._cells.account_at(effect_id % (1 << CELL_BITS))
            account.add(KernelCounts(matched, hits, dropped=hits))
        if "flows" in response:
            flows = (
                (FlowId(protocol, parse_ip(source), parse_ip(destination), *ports), idle_s)
                for protocol, source, destination, *ports, idle_s in response["flows"]
            )
            self._policy.track_fast_path_flows(flows, self._flows_asked_for)
        if "idle" in response:
            rate = self._policy.clock_rate()
            for place, located in enumerate(self._translations):
                if located.keep_alive is not None:
                    located.keep_alive(response["idle"].get(str(place), math.inf) * rate)


def _state_translation(located: LocatedTranslation) -> StatedTranslation:
    original, reply = located.translation.original, located.translation.reply
    return StatedTranslation(
        _neighbor(located.client, original.source),
        _peer(located.client.router_mac, original.destination),
        _peer(located.server.router_mac, reply.destination),
        _neighbor(located.server, reply.source),
        int(located.translation.timeout_s),
    )


def _neighbor(side: RouterSide, end: End) -> Neighbor:
    return Neighbor(_peer(side.mac, end), side.segment, side.node, side.mtu)


def _peer(mac: bytes, end: End) -> TcpPeer:
    return TcpPeer(mac.hex(":"), inet_ntoa(end[0]), end[1])
