"""Deliberate defects of tables, names and frames, and of what is to be given back."""

from contextlib import ExitStack
from typing import Any

import msgspec

from shoal.node.chaos.delayed_sender import DelayedSender
from shoal.node.chaos.faults import Direction, Scope, TrafficAttributes
from shoal.node.containers.supervisor import ContainerSupervisor
from shoal.node.datapath import switchboard
from shoal.node.datapath.switchboard import Switchboard
from shoal.node.dns.zone import Zone
from shoal.node.dns.zones import DnsZoneRegistry
from shoal.node.drivers import firewall, overlay
from shoal.node.networks import port_allocator, port_mapper, reconciler
from tests.tools.defects.planting import defect, nothing, swap

# -- tables and names -----------------------------------------------------------------------------


@defect("churn")
def peer_row_stays(stack: ExitStack) -> None:
    """A node never removes table rows for endpoints on other nodes."""

    def lazy(self: overlay.OverlayDriver, network_id: str, endpoint: str) -> None:
        self._peers.get(network_id, {}).pop(endpoint, None)

    swap(stack, overlay.OverlayDriver, "remove_peer", lambda _: lazy)


@defect("churn")
def stale_row_after_reuse(stack: ExitStack) -> None:
    """A forwarding row stays after its endpoint is removed, also when the address is used again."""

    def keep(erase: Any) -> Any:
        def lazy(subnetwork: Any, peer: Any) -> None:
            rows = dict(subnetwork.vtep.static)
            erase(subnetwork, peer)
            subnetwork.vtep.static.update(rows)

        return lazy

    def first(write: Any) -> Any:
        def stubborn(subnetwork: Any, peer: Any) -> None:
            rows = dict(subnetwork.vtep.static)
            write(subnetwork, peer)
            subnetwork.vtep.static.update(rows)

        return stubborn

    swap(stack, overlay, "_remove_peer_entries", keep)
    swap(stack, overlay, "_add_peer_entries", first)


@defect("outages")
def returned_member_not_welcomed(stack: ExitStack) -> None:
    """When a node comes back, the others do not write its endpoints into their tables again."""

    def make(original: Any) -> Any:
        def cold(self: Any, before: Any, after: Any) -> None:
            if before is None and after.name != self._node:
                self._machine.add_to_lan(after.underlay_address)
            else:
                original(self, before, after)

        return cold

    swap(stack, reconciler.NetworkStateReconciler, "_on_member_changed", make)


@defect("outages")
def dead_names_stay(stack: ExitStack) -> None:
    """A name server keeps the names of endpoints that were removed."""
    swap(stack, DnsZoneRegistry, "remove_endpoint", lambda _: nothing)


@defect("churn")
def names_of_other_networks(stack: ExitStack) -> None:
    """A name server answers with names from all networks of its node."""

    def make(name: Any) -> Any:
        def everywhere(self: Any, endpoint: Any) -> None:
            name(self, endpoint)
            for identity in list(self.by_network):
                name(self, msgspec.structs.replace(endpoint, network=identity))

        return everywhere

    swap(stack, DnsZoneRegistry, "add_endpoint", make)


@defect("churn")
def shared_alias_forgotten(stack: ExitStack) -> None:
    """Two endpoints share an alias. When one is removed, the alias is gone for both."""

    def make(remove: Any) -> Any:
        def thorough(self: Zone, endpoint: str) -> None:
            entry = self._entries.get(endpoint)
            remove(self, endpoint)
            if entry is not None:
                for name in entry.names:
                    for other in list(self._names.get(name, {})):
                        remove(self, other)

        return thorough

    swap(stack, Zone, "remove_endpoint", make)


# -- frames ---------------------------------------------------------------------------------------


@defect("churn")
def reply_lost(stack: ExitStack) -> None:
    """The bridge loses every twentieth frame and does not count it."""

    def make(deliver: Any) -> Any:
        count = 0

        def forgetful(self: Switchboard, *arguments: Any) -> None:
            nonlocal count
            count += 1
            if count % 20:
                deliver(self, *arguments)

        return forgetful

    swap(stack, Switchboard, "_deliver_to_port", make)


@defect("churn")
def frames_leak(stack: ExitStack) -> None:
    """A broadcast goes to all networks of the node."""

    def make(flood: Any) -> Any:
        def wide(self: Switchboard, segment: Any, port: Any, frame: bytes, now: float) -> None:
            flood(self, segment, port, frame, now)
            for other in self.segments.values():
                if other is not segment:
                    for out in list(other.bridge.ports.values()):
                        self.counters.copies += 1
                        self._deliver_to_port(other, out, frame, now)

        return wide

    swap(stack, switchboard, "_flood", make)


@defect("churn")
def bridges_not_isolated(stack: ExitStack) -> None:
    """The host forwards packets from one of its bridges to another."""
    swap(stack, firewall.Firewall, "forwarding_drop_reason", lambda _: lambda self, crossing: None)


@defect("outages")
def one_way_partition(stack: ExitStack) -> None:
    """A partition in both directions only stops what the node itself sends."""

    def make(covers: Any) -> Any:
        def deaf_to_incoming(self: Scope, traffic: TrafficAttributes) -> bool:
            incoming = traffic.direction is Direction.INCOMING and self.direction is Direction.BOTH
            return not incoming and covers(self, traffic)

        return deaf_to_incoming

    swap(stack, Scope, "applies_to", make)


@defect("outages")
def late_datagrams_vanish(stack: ExitStack) -> None:
    """A fault that delays datagrams loses every third of them."""

    def make(hold: Any) -> Any:
        count = 0

        def forgetful(self: DelayedSender, until: float, datagram: bytes, act: Any, copies: int = 1) -> Any:
            nonlocal count
            count += 1
            return hold(self, until, datagram, act if count % 3 else nothing, copies)

        return forgetful

    swap(stack, DelayedSender, "hold", make)


# -- what is given back ---------------------------------------------------------------------------


@defect("churn")
def port_not_released(stack: ExitStack) -> None:
    """A published port stays taken after its container is removed."""
    swap(stack, port_allocator.PortAllocator, "release", lambda _: nothing)


@defect("churn")
def proxy_goes_on(stack: ExitStack) -> None:
    """The proxy of a published port still runs after its container has ended."""
    swap(stack, port_mapper.TcpProxy, "close", lambda _: nothing)


@defect("churn")
def watcher_stays(stack: ExitStack) -> None:
    """The task that waits for the end of a container still runs after this end."""

    def make(watch: Any) -> Any:
        async def idle(self: ContainerSupervisor, *arguments: Any) -> None:
            await watch(self, *arguments)
            await self._clock.sleep(1e6)

        return idle

    swap(stack, ContainerSupervisor, "_wait_for_exit", make)
