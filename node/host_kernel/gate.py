"""Lets the host's firewall judge traffic between nodes, which does not travel on the emulated LAN.

The kernel gets the packet that a real host would have sent or received. If that packet comes out on the other
side, the traffic goes on. The kernel does not report a drop, so a packet that stays away counts as dropped.
"""

from collections import OrderedDict
from collections.abc import Callable
from typing import NamedTuple, Protocol

from ..drivers.machine import LAN_INTERFACE, HostNetworkHardware
from ..interfaces import Clock
from ..model.host_marks import RETURN_MAC
from ..wire import ethernet
from ..wire.ipv4 import Packet

WAITING_MAX = 2048
WAIT_S = 10.0
"""How long a queueing discipline may hold a packet."""


class KernelLink(Protocol):
    """The two ways into the network namespace of a host."""

    def receive_on(self, device: str, frame: bytes) -> None:
        """Let a frame arrive at one of the host's devices."""

    def send_from_host(self, packet: Packet) -> bool:
        """Send a packet as a program of the host would. Return False if the kernel refuses it at once."""


class _Waiting(NamedTuple):
    until: float
    decided: Callable[[bool], None]


class FirewallGate:
    """Sends stand-in packets through the kernel, and reports for each whether it has passed."""

    def __init__(self, machine: HostNetworkHardware, kernel: KernelLink, clock: Clock) -> None:
        self._kernel, self._clock = kernel, clock
        self.address = machine.host.stack.interfaces[LAN_INTERFACE].addresses[0].address
        self._header = machine.lan_port.mac + RETURN_MAC + ethernet.IPV4
        self._waiting: OrderedDict[tuple[int, int, bytes], _Waiting] = OrderedDict()
        self._number = 0

    def submit(
        self,
        peer: bytes,
        protocol: int,
        payload: bytes,
        decided: Callable[[bool], None],
        *,
        is_outgoing: bool,
    ) -> None:
        """Show the kernel a packet to or from ``peer``. ``decided`` is told once whether it passes."""
        if len(self._waiting) >= WAITING_MAX:
            self._waiting.popitem(last=False)[1].decided(False)
        self._number = self._number % 0xFFFF + 1  # the kernel would replace 0
        source, destination = (self.address, peer) if is_outgoing else (peer, self.address)
        packet = Packet(source, destination, protocol, payload, identification=self._number)
        self.settle(packet, has_passed=False)  # an old packet may have the same number
        self._waiting[_key(packet)] = _Waiting(self._clock.now() + WAIT_S, decided)
        if not is_outgoing:
            self._kernel.receive_on(LAN_INTERFACE, self._header + packet.emit())
        elif not self._kernel.send_from_host(packet):
            self.settle(packet, has_passed=False)

    def settle(self, packet: Packet, *, has_passed: bool = True) -> bool:
        """Report the fate of a stand-in packet. Return False if the packet is none."""
        waiting = self._waiting.pop(_key(packet), None)
        if waiting is not None:
            waiting.decided(has_passed)
        return waiting is not None

    def expire(self) -> None:
        """Report the packets that have stayed away for too long as dropped."""
        while self._waiting and next(iter(self._waiting.values())).until <= self._clock.now():
            self._waiting.popitem(last=False)[1].decided(False)


def _key(packet: Packet) -> tuple[int, int, bytes]:
    # Without the source and its port, which a user's rule may masquerade.
    return packet.protocol, packet.identification, packet.destination + packet.payload[2:6]
