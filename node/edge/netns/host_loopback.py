"""The loopback of real programs with `--network host`, on which the real machine's relay reaches them."""

import contextlib
import secrets
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from ...interfaces import ProgramConnection
from ...keeper.machine_requests import MachineRequestHandlers
from ...wire import ethernet
from ..keeper_client.connection import ANSWER_S, KeeperClient, KeeperError

MAC = bytes(6)
"""That of Linux's loopback interface."""


class HostLoopback:
    """Exchanges the frames that the rules of node/keeper/machine_loopback.py lead through the node.

    ``network`` is the name of the namespace, and ``to_kernel`` sends a frame to its eth0.
    """

    def __init__(self, network: str, to_kernel: Callable[[bytes, float], None]) -> None:
        self._network, self._to_kernel = network, to_kernel
        self._secret_mac = b""
        self._keeper: KeeperClient | None = None
        self.takes_connections = True
        self.on_frame: Callable[[bytes, float], None] = lambda frame, now: None
        self.on_taken_over: Callable[[], None] = lambda: None
        self.on_closed: Callable[[], None] = lambda: None

    async def install_rules(self, keeper: KeeperClient) -> list[int]:
        """Return descriptors of the namespace, and of a socket for its nftables. Raises KeeperError."""
        self._keeper, self._secret_mac = keeper, b"\x02" + secrets.token_bytes(5)
        _, descriptors = await keeper.call_with_descriptors(
            MachineRequestHandlers.prepare_loopback, (), ANSWER_S, self._network, self._secret_mac.hex(":")
        )
        return descriptors

    def deliver(self, packet: bytes, now: float) -> None:
        """Return an IPv4 packet to the loopback."""
        self._to_kernel(MAC + self._secret_mac + ethernet.IPV4 + packet, now)

    def take_over(self) -> None:
        """Take no new connections, and divert the others for good, because users may now change the rules."""
        self.takes_connections = False
        self.on_taken_over()
        if self._keeper is not None:
            with contextlib.suppress(KeeperError):  # then the namespace has gone with the keeper
                self._keeper.send_without_waiting(
                    MachineRequestHandlers.divert_loopback_for_good,
                    name=self._network,
                    secret_mac=self._secret_mac.hex(":"),
                )

    def close(self) -> None:
        """Take no new connections, because the last program has ended."""
        self.takes_connections = False
        self.on_closed()


@dataclass(frozen=True)
class LoopbackServer:
    """Connects to a real program's TCP port from the node. The relay uses ``loopback`` instead, if it can."""

    connect: Callable[[], Awaitable[ProgramConnection]]
    loopback: HostLoopback

    def __call__(self) -> Awaitable[ProgramConnection]:
        """Open a connection."""
        return self.connect()
