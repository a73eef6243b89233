"""Builds statements: the messages that tell the fast path which of a node's traffic it may forward.

It also passes the kernel's statistics from the responses to the node's faults and balancers.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import dataclass
from socket import inet_ntoa
from time import monotonic
from typing import Any

from msgspec.structs import replace

from ...chaos.connections import FlowId
from ...chaos.fast_path_policy import FastPathAllowlist, FastPathPolicy, OffloadedConnection
from ...model.address import parse_ip
from ..veth.wire import VethFrameRelay
from .pairs import (
    ForwardingRequest,
    LoadBalancedConnection,
    Loss,
    LossyLink,
    Port,
    RequestedForwardingEntry,
    TcpPeer,
)

DESTINATIONS_MAX = 4096
"""Limit per node. A full table is cleared, and its entries are learned again."""
IDLE_TIMES_S = 5.0
"""Time between two reads of the idle times of connections: well below USED_S in rules.py."""
_FAULT_BITS = 40
"""The id of a loss is the node's number, followed by so many bits of the fault's sequence number."""


@dataclass(eq=False, repr=False)
class ForwardingRequestBuilder:
    """Builds the messages that tell the fast path process which of a node's traffic it may forward.

    ``_node`` is the number that the fast path process has assigned to the node.
    """

    _policy: FastPathPolicy
    _wires: VethFrameRelay
    _node: int
    _idle_times_asked = -math.inf
    _flows_asked_for = 0
    """The sequence number of the fault for which the last statement has asked for flows."""

    @property
    def should_request_idle_times(self) -> bool:
        """Whether it is time to ask the kernel again how long the fast path's connections have been idle.

        The balancer needs the answer so that it does not expire active connections. If a fault speeds up the
        node's clock, connections expire sooner, so the kernel is asked more often.
        """
        return (monotonic() - self._idle_times_asked) * max(1.0, self._policy.clock_rate()) >= IDLE_TIMES_S

    def build_lossless_request(self, number: int, permission: FastPathAllowlist) -> ForwardingRequest:
        """Build a message for the fast path process, with the sequence number ``number``.

        The message lists the ports that may bypass the switchboard, and requests a forwarding entry for each
        destination to which these ports have sent frames.
        """
        ends, destinations = self._wires.ends, self._wires.destinations
        ports = {
            index: permission.ports[end.port] for index, end in ends.items() if end.port in permission.ports
        }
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
            ports={interface: Port(segment, mac.hex(":")) for interface, (segment, mac) in ports.items()},
            nodes={segment: permission.nodes[segment] for segment, _ in ports.values()},
            wanted=tuple(wanted),
            asks_flows=not self._policy.connection_tracker.are_fast_path_flows_imported,
        )

    def add_loss_faults_and_connections(
        self, statement: ForwardingRequest, permission: FastPathAllowlist
    ) -> ForwardingRequest:
        """Return a copy of a forwarding request with the node's loss faults and service connections added.

        This lets the kernel, rather than the switchboard, drop the packets and apply NAT to the connections.
        """
        lossy = (
            LossyLink(
                segment,
                node,
                link.mtu,
                self._losses_with_unique_ids(link.outgoing),
                self._losses_with_unique_ids(link.incoming),
            )
            for (segment, node), link in permission.lossy.items()
            if segment in statement.nodes
        )
        connections = tuple(map(_to_load_balanced_connection, self._policy.connections_to_offload()))
        if asks := bool(connections) and self.should_request_idle_times:
            self._idle_times_asked = monotonic()
        return replace(statement, lossy=tuple(lossy), connections=connections, asks_idle_times=asks)

    def _losses_with_unique_ids(self, losses: Iterable[tuple[int, float]]) -> tuple[Loss, ...]:
        return tuple(Loss(self._node << _FAULT_BITS | number, rate) for number, rate in losses)

    def apply_response(self, response: dict[str, Any]) -> None:
        """Pass the kernel's statistics from a response of the fast path process on to the node.

        Faults get the counts of dropped frames and the recent flows. Balancers get the idle times of their
        connections.
        """
        for loss, matched, hits in response.get("losses", ()):
            self._policy.record_kernel_packet_losses(loss % (1 << _FAULT_BITS), matched, hits)
        if "flows" in response:
            flows = (
                (FlowId(protocol, parse_ip(source), parse_ip(destination), *ports), idle_s)
                for protocol, source, destination, *ports, idle_s in response["flows"]
            )
            self._policy.track_fast_path_flows(flows, self._flows_asked_for)
        if "idle" in response:
            rate = self._policy.clock_rate()
            for offload in list(self._policy.connections_to_offload()):
                idle_s = min(
                    response["idle"].get(flow, math.inf)
                    for flow in _to_load_balanced_connection(offload).nftables_flow_keys
                )
                offload.sandbox.balancer.extend_connection_timeout(
                    offload.connection, idle_s * rate, offload.sandbox.clock.now()
                )


def _to_load_balanced_connection(offload: OffloadedConnection) -> LoadBalancedConnection:
    original, reply = offload.connection.original, offload.connection.reply
    client, balancer, task = (mac.hex(":") for mac in offload.macs)
    peers = (
        TcpPeer(client, inet_ntoa(original.source[0]), original.source[1]),
        TcpPeer(balancer, inet_ntoa(original.destination[0]), original.destination[1]),
        TcpPeer(balancer, inet_ntoa(reply.destination[0]), reply.destination[1]),
        TcpPeer(task, inet_ntoa(reply.source[0]), reply.source[1]),
    )
    return LoadBalancedConnection(offload.segment, offload.task_node, peers)
