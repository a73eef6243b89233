"""Has the relay reach real programs with `--network host` on their loopback (node/real_machine/loopback.py).

Until that is ready, and wherever it fails, their connections go through the host's proxy.
"""

import asyncio
import os
import socket
from collections.abc import Callable, Sequence

from ...datapath.counters import Counters
from ...real_machine.loopback import LoopbackCarrier
from ...real_machine.ports import MachinePort
from ...tasks import TaskScope, report_unexpected_exception
from ..fast_path.client import FastPathClient
from ..keeper_client.connection import KeeperClient, KeeperError
from ..netns.host_loopback import HostLoopback
from .loopback_gate import LoopbackGate

PORTS_MAX = 256
"""For each namespace, including closed ports. Further ports go through the proxy."""


class LoopbackPorts:
    """Gives ports to the relay, and opens their gate while no fault or observer needs their packets.

    ``tell_relay`` sends a message with descriptors.
    """

    def __init__(
        self,
        keeper: KeeperClient,
        direct: FastPathClient,
        carrier: LoopbackCarrier,
        counters: Counters,
        tell_relay: Callable[[dict[str, object], Sequence[int]], None],
    ) -> None:
        self._keeper, self._carrier, self._counters, self._tell_relay = keeper, carrier, counters, tell_relay
        self._loopback: HostLoopback | None = None
        self._gate: LoopbackGate | None = None
        self._preparing = asyncio.Lock()
        self._tasks = TaskScope(report_unexpected_exception)
        direct.on_loopback_permission, carrier.on_first_use = self._permit, direct.schedule_forwarding_request

    def add(self, key: int, opened: MachinePort, loopback: HostLoopback) -> None:
        """Let the relay reach a port on the loopback soon. ``key`` identifies the port for the relay."""
        if opened.number == opened.port.number:  # else the LAN knows it by another number
            self._tasks.start(self._add(key, opened, loopback), "loopback for the real machine")

    async def _add(self, key: int, opened: MachinePort, loopback: HostLoopback) -> None:
        async with self._preparing:
            if loopback is not self._loopback and loopback.takes_connections:
                await self._prepare(loopback)
            ports = self._carrier.ports
            has_room = opened.number in ports or len(ports) < PORTS_MAX
            if loopback is self._loopback and self._gate is not None and opened.is_open and has_room:
                ports[opened.number] = opened
                self._tell_relay({"is_on_loopback": key}, ())

    async def _prepare(self, loopback: HostLoopback) -> None:
        self._loopback = loopback
        try:
            namespace, netfilter = await loopback.install_rules(self._keeper)
        except KeeperError:  # the kernel lacks a feature, or the programs have ended
            return
        gate = LoopbackGate(socket.socket(fileno=netfilter), self._counters)
        if loopback.takes_connections:
            self._gate = gate
            loopback.on_frame, self._carrier.deliver = self._carrier.send, loopback.deliver
            loopback.on_taken_over, loopback.on_closed = self._stop_connecting, self._release
            self._tell_relay({"loopback": True}, [namespace])
        else:
            gate.close()
        os.close(namespace)

    def _permit(self, is_permitted: bool) -> None:
        if self._gate is not None:
            used = [number for number, opened in self._carrier.ports.items() if opened.is_used]
            self._gate.open_only(used if is_permitted else ())

    def _stop_connecting(self) -> None:
        """Close the gate for good, and have the relay open new connections on the LAN."""
        self._permit(False)
        self._close_gate()
        self._tell_relay({"loopback": False}, ())

    def _release(self) -> None:
        """Leave the namespace, in which the ends of the last connections are still on their way."""
        if self._gate is not None:
            self._gate.remove_rules()
        self._close_gate()
        self._carrier.ports.clear()
        self._tell_relay({"loopback": False}, ())

    def _close_gate(self) -> None:
        if self._gate is not None:
            self._gate.close()
            self._gate = None

    def close(self) -> None:
        """Forget all ports, because the relay has ended."""
        self._tasks.cancel()
        if self._loopback is not None:
            self._loopback.on_taken_over = self._loopback.on_closed = lambda: None
        if self._gate is not None:
            self._gate.remove_rules()
        self._close_gate()
        self._carrier.ports.clear()
