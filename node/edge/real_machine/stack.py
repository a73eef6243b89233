"""The real machine's network namespace on the hosts' LAN, and the relay process that runs in it."""

import asyncio
import contextlib
import itertools
import select
import socket
import time
from collections.abc import Callable, Sequence
from typing import Any
from weakref import WeakSet

from shoal.system.machine import timeouts

from ...drivers.machine import LAN_INTERFACE, LAN_MTU
from ...keeper import messages
from ...keeper.machine_requests import MachineRequestHandlers
from ...keeper.networks import InterfaceSpec
from ...keeper.requests import NetworkRequestHandlers
from ...model.address import format_ipv4, format_mac
from ...real_machine.ports import MachinePort
from ...real_machine.publisher import LanPortPublisher
from ...stack.interface import Interface
from ...stack.translation.offloads import MACHINE_PORTS
from ..fast_path.ports import read_opened_connection
from ..keeper_client.connection import ANSWER_S, KeeperClient, KeeperError
from ..netns.host_loopback import LoopbackServer
from ..sockets.stream import DatagramStream
from ..veth.wire import VethEnd
from .loopback_ports import LoopbackPorts

BLOCK_S = 0.25
"""The longest wait for the relay that blocks the event loop: below the shortest lease, 0.5 s."""
_numbers = itertools.count(1)


class KernelStack:
    """A running relay with its namespace. ``on_lost`` is called if the relay or its keeper ends."""

    def __init__(
        self, keeper: KeeperClient, lan: LanPortPublisher, network: str, on_lost: Callable[[], None]
    ) -> None:
        self._keeper, self._lan, self._network, self._on_lost = keeper, lan, network, on_lost
        self._host = format_ipv4(lan.station.host_address)
        self._opened = contextlib.ExitStack()
        self._control: socket.socket
        self._interface = 0
        """The index of the outer end of the namespace's interface."""
        self._udp_clients: WeakSet[DatagramStream] = WeakSet()
        self._loopback_ports: LoopbackPorts | None = None

    @classmethod
    async def start(
        cls, keeper: KeeperClient, lan: LanPortPublisher, on_lost: Callable[[], None]
    ) -> KernelStack:
        """Make the namespace, start the relay, and attach both to the LAN. Raises KeeperError."""
        stack = cls(keeper, lan, f"real-machine-{next(_numbers)}", on_lost)
        try:
            await stack._start_relay()
            await stack._offer_to_fast_path()
        except BaseException:
            stack.close()
            raise
        return stack

    async def _start_relay(self) -> None:
        keeper, station, port = self._keeper, self._lan.station, self._lan.uplink.port
        spec = InterfaceSpec(
            name=LAN_INTERFACE, mac=format_mac(port.mac), mtu=LAN_MTU, addresses=[self._lan.address]
        )
        self._opened.callback(self._remove_namespace)
        (name, number), (control,) = await keeper.call_with_descriptors(
            MachineRequestHandlers.start_relay,
            (),
            ANSWER_S,
            self._network,
            spec,
            (MACHINE_PORTS[0], MACHINE_PORTS[-1]),
        )
        self._control = self._opened.enter_context(socket.socket(fileno=control))
        self._control.setblocking(False)
        loop = asyncio.get_running_loop()
        loop.add_reader(self._control, self._receive)
        self._opened.callback(loop.remove_reader, self._control)
        assert keeper.wires is not None, "the runtime connects a keeper before others use it"
        counted = Interface(0, LAN_INTERFACE, port.mac, LAN_MTU, station.transmit, lambda _: None)
        wire = keeper.wires.start_relaying(
            VethEnd(name, number, port.name, self._network, counted, station.transmit)
        )
        self._opened.callback(wire.close)
        station.attach(wire.send_to_container)
        self._opened.callback(station.attach, lambda frame, now: None)
        self._interface = number

    async def _offer_to_fast_path(self) -> None:
        direct, handover = self._keeper.direct, self._lan.handover
        if direct is None or not direct.has_nat:
            return
        _, (fd,) = await self._keeper.call_with_descriptors(
            MachineRequestHandlers.open_netfilter_socket, (), ANSWER_S
        )
        netfilter = self._opened.enter_context(socket.socket(fileno=fd))
        handover.read_record = lambda *ports: read_opened_connection(netfilter, self._interface, *ports)
        handover.on_change = direct.schedule_forwarding_request
        self._opened.callback(setattr, handover, "read_record", None)
        if self._lan.uplink.site_link is None:  # else every packet must cross that link
            self._loopback_ports = LoopbackPorts(
                self._keeper, direct, self._lan.station.loopback, self._lan.counters, self._send
            )
            self._opened.callback(self._loopback_ports.close)

    def _remove_namespace(self) -> None:
        with contextlib.suppress(KeeperError):  # then the namespace has gone with the keeper
            self._keeper.send_without_waiting(NetworkRequestHandlers.remove_network, name=self._network)

    def serve(self, key: int, opened: MachinePort, listeners: Sequence[socket.socket]) -> None:
        """Have the relay accept the clients of these sockets. ``key`` identifies their port."""
        message = {"serve": key, "address": self._host, "port": opened.number}
        self._send(
            message | {"hides_resets": opened.hides_resets}, [listener.fileno() for listener in listeners]
        )
        if self._loopback_ports is not None and isinstance(opened.connect, LoopbackServer):
            self._loopback_ports.add(key, opened, opened.connect.loopback)

    def start_tap(self, records: socket.socket) -> None:
        """Have the relay record its connections in a socket, until the other end is closed."""
        self._send({"tap": True}, [records.fileno()])

    def stop_serving(self, key: int, *, ends_all: bool) -> None:
        """Have the relay close a port's sockets. This blocks briefly, so that the port is free afterwards."""
        self._send({"close": key, "ends_all": ends_all}, ())
        deadline = time.monotonic() + BLOCK_S
        while self._wait_for(select.POLLIN, deadline - time.monotonic()):
            if self._receive() == {"closed": key}:
                return

    def _wait_for(self, event: int, seconds: float) -> bool:
        """Block until the socket is ready; return False after the time, or if the relay has ended."""
        if self._control.fileno() < 0:
            return False
        poll = select.poll()
        poll.register(self._control, event)
        return bool(poll.poll(max(0.0, seconds) * 1000))

    def _send(self, message: dict[str, Any], fds: Sequence[int]) -> None:
        # The socket is full only if a range of hundreds of ports is faster than the relay.
        self._wait_for(select.POLLOUT, timeouts.NOTICE_S * timeouts.timeout_scale_factor())
        try:
            messages.send(self._control, message, fds)
        except OSError:  # it has ended, or hangs
            self._end()

    def _receive(self) -> dict[str, Any] | None:
        try:
            message, _ = messages.receive(self._control)
        except BlockingIOError:
            return None  # stop_serving() has read the message
        except OSError:
            message = None
        if message is None:
            self._end()
        return message

    def _end(self) -> None:
        if self._control.fileno() >= 0:
            self.close()
            self._on_lost()

    async def connect_udp(self, opened: MachinePort) -> DatagramStream:
        """Open a UDP socket in the namespace, and connect it to a port of the host. Raises OSError."""
        _, (fd,) = await self._keeper.call_with_descriptors(
            NetworkRequestHandlers.open_sockets,
            (),
            ANSWER_S,
            self._network,
            socket.SOCK_DGRAM,
            socket.AF_INET,
            0,
            1,
        )
        client = await DatagramStream.connect(socket.socket(fileno=fd), (self._host, opened.number))
        self._udp_clients.add(client)
        return client

    def close(self) -> None:
        """End the relay and its connections, and remove the namespace."""
        for client in list(self._udp_clients):
            client.close()
        self._opened.close()
