"""Lets the fast path open the real machine's TCP connections, and takes them over when that ends.

A connection that the fast path has opened is unknown to the host's NAT table and to the balancer. The kernel
records its server, though (node/edge/fast_path/ports.py). When a packet of an unknown connection reaches the
switchboard, because of a fault, a capture or a pause, the record is read and both tables get their entries.
"""

import math
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Iterator
from typing import NamedTuple

from ..chaos.translations import Translation
from ..drivers.machine import HostNetworkHardware
from ..stack.balancing_sandbox import LoadBalancerSandbox
from ..stack.translation.flow import End, Flow
from ..stack.translation.lifetimes import ESTABLISHED
from ..stack.translation.translator import TCP_S
from ..wire.ipv4 import PROTOCOL_TCP
from .ports import MachinePort, MachinePortTable
from .station import RealMachineStation

OFFERED_MAX = 64
"""The most ports whose connections the fast path opens. Each costs a lookup for every unknown packet."""
TASKS_MAX = 256
"""The fast path opens no connections to a service with more tasks, because each task needs its own rules."""
OFFER_PAUSE_S = 0.1
"""The least time between two offers that new connections cause. A port with stub servers is never taken."""

ReadRecord = Callable[[int, int], tuple[bytes, float] | None]
"""Takes a connection's source port and destination port; returns its server, and its idle time in seconds."""


class Balancers(NamedTuple):
    """Gives access to a node's balancers."""

    list_sandboxes: Callable[[], Iterable[LoadBalancerSandbox]]
    clock_rate: Callable[[], float]
    """Returns the rate of their clock, which a fault can change, relative to the kernel's."""


class ConnectionHandover:
    """Offers the ports that the real machine uses to the fast path, and takes their connections back."""

    def __init__(
        self,
        machine: HostNetworkHardware,
        ports: MachinePortTable,
        station: RealMachineStation,
        balancers: Balancers,
    ) -> None:
        self._machine, self._ports, self._station = machine, ports, station
        self._balancers, self._clock_rate = balancers
        self.read_record: ReadRecord | None = None
        """None while the real machine has no stack of the kernel. Then nothing is offered."""
        self.on_change: Callable[[], None] = lambda: None
        """Called when the offers may have changed."""
        self._offered: dict[MachinePort, None] = {}
        self._next_offer_at = -math.inf
        station.take_over, station.on_new_connection = self._take_over, self._offer_again
        machine.firewall.translator.on_unknown_reply = self._take_over_reply

    def _offer_again(self) -> None:
        now = self._machine.host.clock.now()
        if self.read_record is not None and now >= self._next_offer_at:
            self._next_offer_at = now + OFFER_PAUSE_S
            self.on_change()

    def on_servers_changed(self) -> None:
        """Withdraw the offers that a closed port or a changed task has made wrong."""
        if self._offered:
            self.on_change()

    def list_offers(self) -> Iterator[list[Translation]]:
        """Yield the translations that each port's new connections can get, with 0 as the client's port."""
        if self.read_record is None:
            return
        self._offered = {opened: None for opened in self._offered if opened.is_open}
        for opened in self._list_candidates():
            has_room = opened in self._offered or len(self._offered) < OFFERED_MAX
            if has_room and (translations := self._translations_of(opened)):
                self._offered[opened] = None
                yield translations

    def _list_candidates(self) -> list[MachinePort]:
        """Return the used TCP ports that share their servers with no other port, whether used or not.

        Connections to two ports can have the same source port. A shared server could not tell them apart, and
        NAT cannot avoid the source port of a connection that only the kernel knows.
        """
        ports = [opened for opened in self._ports.by_number.values() if opened.protocol == PROTOCOL_TCP]
        if not any(opened.is_used for opened in ports):
            return []
        servers = {opened: self._identify_servers(opened) for opened in ports}
        uses = Counter(servers.values())
        return [opened for opened in ports if opened.is_used and uses[servers[opened]] == 1]

    def _identify_servers(self, opened: MachinePort) -> Hashable:
        """Return a value that is equal for ports that lead to the same port of a container or service."""
        serving = self._ports.nat_target(opened)
        if serving is None or not opened.port.service or (sandbox := self._balancer_at(serving)) is None:
            return serving
        _, task_port = sandbox.balancer.published[PROTOCOL_TCP, serving[1]]
        return opened.port.service, task_port

    def _translations_of(self, opened: MachinePort) -> list[Translation]:
        serving = self._ports.nat_target(opened)
        source = None if serving is None else self._station.source_address_towards(serving)
        if serving is None or source is None:
            return []
        onward = Flow(PROTOCOL_TCP, (source, 0), serving)
        by_host = Translation(self._machine.host, self._station.flow_from(0, opened), onward.reversed, TCP_S)
        if not opened.port.service:
            return [by_host]
        if (sandbox := self._balancer_at(serving)) is None:
            return []
        balancer = sandbox.balancer
        back_ends, task_port = balancer.published[PROTOCOL_TCP, serving[1]]
        tasks = [address for address, takes_new in back_ends.list_backend_states() if takes_new]
        if len(tasks) > TASKS_MAX:
            return []
        balancer.machine_address, balancer.on_unknown_reply = source, self._take_over_reply
        replies = (Flow(PROTOCOL_TCP, (task, task_port), (balancer.own, 0)) for task in tasks)
        return [by_host, *(Translation(sandbox, onward, reply, ESTABLISHED.seconds) for reply in replies)]

    def _balancer_at(self, serving: End) -> LoadBalancerSandbox | None:
        for sandbox in self._balancers():
            if (
                sandbox.stack.own.is_local(serving[0])
                and (PROTOCOL_TCP, serving[1]) in sandbox.balancer.published
            ):
                return sandbox
        return None

    def _take_over_reply(self, source_port: int) -> None:
        """Take over the connections from a port of the real machine. A reply does not say which it is."""
        for opened in self._offered:
            silent_s = self._station.silence_s(self._station.flow_from(source_port, opened))
            self._take_over(opened, source_port, silent_s)

    def _take_over(self, opened: MachinePort, source_port: int, silent_s: float) -> None:
        if self.read_record is None or opened not in self._offered:
            return
        record, serving = self.read_record(source_port, opened.number), self._ports.nat_target(opened)
        if record is None or serving is None:
            return
        server, idle_s = record[0], record[1] * self._clock_rate()
        if idle_s >= silent_s:  # the switchboard has seen a later packet, so its tables are right
            return
        flow = self._station.flow_from(source_port, opened)
        self._station.remember(flow, opened)
        self._station.translate(flow, serving, is_established=True)
        sandbox, source = self._balancer_at(serving), self._station.source_address_towards(serving)
        if sandbox is not None and source is not None:
            original = Flow(PROTOCOL_TCP, (source, source_port), serving)
            sandbox.balancer.adopt_connection(original, server, sandbox.clock.now() - idle_s)
