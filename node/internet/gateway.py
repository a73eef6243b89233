"""The gateway of the hosts' LAN: a user-mode NAT that turns packets into socket calls, as slirp does.

The gateway answers for all addresses outside the LAN. For each emulated connection, it opens a real
connection from the real machine. It accepts the emulated connection only once the real one is established, so
a closed port is refused.
"""

import asyncio
import contextlib
import errno
from collections.abc import Callable
from functools import partial
from ipaddress import IPv4Interface

from ..config import NodeConfig
from ..datapath.drops import DropReason
from ..dns.outside import answer_query_at_lan_gateway
from ..drivers.machine import LAN_INTERFACE, LAN_MTU, HostNetworkHardware
from ..interfaces import AbortableConnection, InternetConnector
from ..model.address import format_ipv4, format_mac, parse_ipv4
from ..stack.name_sockets import PORT as NAME_SERVER_PORT
from ..stack.relay import relay_and_close
from ..stack.sandbox import Sandbox, accept_syn_without_listener, attach_real_namespace
from ..tasks import TaskScope, start_task
from ..wire import icmp, ipv4, tcp, udp
from ..wire.ipv4 import Packet
from ..wire.malformed import MalformedPacket
from .uplink import LanUplink

FLOWS_MAX = 4096
WAITING_MAX = 64
"""The most datagrams queued for one flow."""
CONNECT_S = 60.0
IDLE_S, NAME_IDLE_S = 60.0, 10.0
"""The idle timeout of a datagram flow; the shorter one is for DNS."""

Flow = tuple[int, bytes, int, bytes, int]
"""Protocol, source address and port, destination address and port. A ping's ports: identifier and 0."""
_NAMES = {ipv4.PROTOCOL_TCP: "tcp", ipv4.PROTOCOL_UDP: "udp", ipv4.PROTOCOL_ICMP: "icmp"}
_CODES = {
    errno.ECONNREFUSED: icmp.PORT_UNREACHABLE,
    errno.ENETUNREACH: icmp.NET_UNREACHABLE,
    errno.EACCES: icmp.ADMINISTRATIVELY_PROHIBITED,
}


class Gateway:
    """Carries TCP, UDP and pings between one host's LAN and the internet."""

    def __init__(
        self,
        config: NodeConfig,
        machine: HostNetworkHardware,
        sandbox: Sandbox,
        uplink: LanUplink,
        internet: InternetConnector,
        tasks: TaskScope,
    ) -> None:
        self._config, self._sandbox, self._internet, self._tasks = config, sandbox, internet, tasks
        self.report_machine_access_refused: Callable[[bytes, bytes, int], None] = (
            lambda source, destination, port: None
        )
        """Called for each TCP connection to the real machine that is refused."""
        self._sender_of = machine.firewall.translator.sender_of
        self._address = parse_ipv4(config.lan_gateway)
        self._counters = machine.switchboard.counters
        self._flows: dict[Flow, asyncio.Queue[bytes]] = {}
        self._evictable: dict[Flow, asyncio.Task[None]] = {}
        """The tasks of datagram flows; the one that has been idle longest comes first."""
        _connect_to_lan(config, sandbox, uplink)
        self._link = attach_real_namespace(sandbox, lambda _packet, _now: None)
        sandbox.stack.kernel_peer = self._intercept_packet

    def _intercept_packet(self, packet: Packet, _now: float) -> bool:
        """Take over a packet that must be relayed through a real socket.

        Return False if the gateway's emulated IP stack should process the packet instead.
        """
        ends = packet.source, packet.destination
        if self._sandbox.stack.own.is_group(packet.destination):
            return True  # broadcasts are not forwarded
        with contextlib.suppress(MalformedPacket):  # the stack counts it
            if packet.protocol == ipv4.PROTOCOL_UDP:
                datagram = udp.parse(packet.payload, *ends)
                self._queue_for_flow(
                    packet, datagram.source_port, datagram.destination_port, datagram.payload
                )
                return True
            if packet.protocol == ipv4.PROTOCOL_ICMP and packet.destination != self._address:
                if isinstance(echo := icmp.parse(packet.payload), icmp.Echo) and echo.request:
                    self._queue_for_flow(packet, echo.identifier, 0, packet.payload)
                    return True
            elif packet.protocol == ipv4.PROTOCOL_TCP and self._sandbox.stack.tcp.is_new_connection_syn(
                packet
            ):
                segment = tcp.parse(packet.payload, *ends)
                self._queue_for_flow(packet, segment.source_port, segment.destination_port, None)
                return True
        return False

    def _queue_for_flow(self, packet: Packet, source_port: int, port: int, data: bytes | None) -> None:
        """Queue ``data`` for the task that proxies the packet's flow, and start that task if necessary.

        ``data`` is None for a TCP SYN, which only starts the task.
        """
        flow = packet.protocol, packet.source, source_port, packet.destination, port
        if data is not None and (packet.destination, port) == (self._address, NAME_SERVER_PORT):
            answer = answer_query_at_lan_gateway(
                data, self._config.lan_gateway, has_internet=self._config.internet
            )
            if answer is not None:
                self._send_reply_to_client(flow, answer)
                return
        if flow in self._evictable:
            self._evictable[flow] = self._evictable.pop(flow)
        elif flow not in self._flows:
            if len(self._flows) >= FLOWS_MAX and not self._evict_idlest_flow():
                self._counters.record_drop(DropReason.TRANSLATION_FULL)
                return
            self._flows[flow] = asyncio.Queue(WAITING_MAX)
            if not self._tasks.is_closed:
                task = self._tasks.start(self._proxy_flow(flow, packet), "gateway")
                if data is not None:
                    self._evictable[flow] = task
        if self._flows[flow].full():
            self._counters.record_drop(DropReason.SOCKET_QUEUE_FULL)
        elif data is not None:
            self._flows[flow].put_nowait(data)

    def _evict_idlest_flow(self) -> bool:
        """Make room for a new flow by closing the UDP or ping flow that has been idle longest.

        Return False if there is no such flow.
        """
        if not self._evictable:
            return False
        idlest = next(iter(self._evictable))
        self._evictable.pop(idlest).cancel()
        del self._flows[idlest]
        return True

    async def _proxy_flow(self, flow: Flow, first: Packet) -> None:
        queue = self._flows[flow]
        try:
            async with asyncio.timeout(CONNECT_S):
                outer = await self._open_outbound_connection(
                    _NAMES[first.protocol], first.destination, flow[4]
                )
            with contextlib.closing(outer):
                if first.protocol == ipv4.PROTOCOL_TCP:
                    with contextlib.closing(accept_syn_without_listener(self._sandbox, first)) as inner:
                        await inner.connected()
                        await relay_and_close(inner, outer)
                else:
                    await self._relay_datagrams(flow, outer)
        except OSError as error:
            self._counters.count_segment_drops(
                DropReason.REAL_MACHINE if error.errno == errno.EACCES else DropReason.INTERNET_REFUSED
            )
            if error.errno == errno.EACCES and first.protocol == ipv4.PROTOCOL_TCP:
                self.report_machine_access_refused(self._sender_of(first), first.destination, flow[4])
            message = icmp.Error(
                icmp.UNREACHABLE, _CODES.get(error.errno or 0, icmp.HOST_UNREACHABLE), first.emit()
            )
            self._send_packet(Packet(self._address, first.source, ipv4.PROTOCOL_ICMP, message.emit()))
        finally:
            if self._flows.get(flow) is queue:  # else it was evicted
                del self._flows[flow]
                self._evictable.pop(flow, None)

    async def _open_outbound_connection(
        self, protocol: str, address: bytes, port: int
    ) -> AbortableConnection:
        """Open a real connection to the internet or the real machine on behalf of an emulated client.

        Raises OSError if the connection fails, or if the node's settings do not allow the destination.
        """
        if address == self._address and port in self._config.host_ports:
            return await self._internet.connect_to_localhost(protocol, port)
        if address == self._address and port != NAME_SERVER_PORT:
            raise OSError(errno.EACCES, "--host-port does not name it")
        if not self._config.internet:
            raise OSError(errno.ENETUNREACH, "there is no internet")
        if address == self._address:
            return await self._internet.connect_to_name_server(protocol)
        return await self._internet.connect(protocol, format_ipv4(address), port)

    async def _relay_datagrams(self, flow: Flow, outer: AbortableConnection) -> None:
        """Relay datagrams both ways until the flow's idle timeout. Raises OSError."""
        idle_s = NAME_IDLE_S if flow[4] == NAME_SERVER_PORT else IDLE_S
        start = partial(start_task, name="gateway", raises=(OSError,))
        leaving, coming = start(self._flows[flow].get()), start(outer.read())
        try:
            while (
                await asyncio.wait((leaving, coming), timeout=idle_s, return_when=asyncio.FIRST_COMPLETED)
            )[0]:
                if coming.done():
                    self._send_reply_to_client(flow, coming.result())
                    coming = start(outer.read())
                if leaving.done():
                    await outer.write(leaving.result())
                    leaving = start(self._flows[flow].get())
        finally:
            leaving.cancel()
            coming.cancel()

    def _send_reply_to_client(self, flow: Flow, data: bytes) -> None:
        protocol, client, client_port, server, port = flow
        if protocol == ipv4.PROTOCOL_UDP:
            payload = udp.Datagram(port, client_port, data).emit(server, client)
        else:  # the kernel has given the ping an identifier of its own
            payload = icmp.Echo(False, client_port, int.from_bytes(data[6:8], "big"), data[8:]).emit()
        number = self._sandbox.stack.output.next_packet_id()
        self._send_packet(Packet(server, client, protocol, payload, identification=number))

    def _send_packet(self, packet: Packet) -> None:
        self._link.send_through_emulated_stack(packet, self._sandbox.clock.now())


def _connect_to_lan(config: NodeConfig, sandbox: Sandbox, uplink: LanUplink) -> None:
    """Attach the gateway's stack to the uplink, and let it answer for all addresses outside the LAN."""
    network, receive = IPv4Interface(config.lan_address).network, sandbox.frame_receiver_for(LAN_INTERFACE)
    sandbox.add_interface(
        LAN_INTERFACE,
        format_mac(uplink.port.mac),
        LAN_MTU,
        lambda frame, _now: uplink.send_from_gateway(frame),
        f"{config.lan_gateway}/{network.prefixlen}",
    )
    mask, lan = int(network.netmask), int(network.network_address)
    sandbox.stack.own.any_ip = lambda address: int.from_bytes(address, "big") & mask != lan
    uplink.attach_gateway(lambda frame: receive(frame, sandbox.clock.now()))
