"""Ends a host's traffic on the fast path when Docker pauses or disconnects the host's container.

Under `shoal up`, the command that freezes a node tells the fast path first. Under Compose, nobody does, and
the kernel would go on forwarding. So the fast path process asks each node for a heartbeat every INTERVAL_S,
and removes the entries of a node that is silent, or that has lost its network.

That process can be paused or starved, too. So the kernel forwards only for WATCHDOG_S after the process has
fed a watchdog, and the process does so only if every node with entries was alive within SILENCE_S. A host's
traffic therefore ends within PERMISSION_S of its last heartbeat. The exception is a process that is stopped
between that check and the feeding: when it goes on, old entries apply until its next check.

These times do not grow on a slow machine. There, a late heartbeat only sends frames to the switchboards.
"""

import math
import socket
import threading
import time
from collections.abc import Callable
from contextlib import suppress

from ...keeper import interfaces
from ...keeper.nftables import NftCommandRunner

INTERVAL_S = 0.08
SILENCE_S = 0.22
WATCHDOG_S = 0.22
PERMISSION_S = SILENCE_S + WATCHDOG_S
WATCHDOG_RULE = "meta mark != @watchdog accept"
"""Leaves a frame to the switchboard unless the watchdog is fed. Frames from containers have the mark 0."""

_YES, _NO = b"+", b"-"
"""A request says whether the kernel forwards for the node, and the answer whether it may."""
_EXPERIMENTAL_ETHER_TYPE = 0x88B5


class Watchdog:
    """An element of an nftables set, which the kernel removes WATCHDOG_S after it was last fed.

    A frame on the loopback interface feeds it, because each nftables transaction would go to the audit log.
    """

    def __init__(self, packet_filter: NftCommandRunner, table: str) -> None:
        """Add the set and its chain to ``table``. Raises OSError."""
        interfaces.run_ip_batch(["link set lo up"])
        # An expired element takes room until the kernel collects it.
        limits = f"flags dynamic, timeout; size 1024; timeout {WATCHDOG_S * 1000:.0f}ms"
        packet_filter.run_commands(
            f"add set {table} watchdog {{ type mark; {limits}; }}\n"
            f'add chain {table} feed {{ type filter hook ingress device "lo" priority 0; }}\n'
            f"add rule {table} feed meta protocol {_EXPERIMENTAL_ETHER_TYPE} update @watchdog {{ meta mark }}"
        )
        self._socket = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)

    def feed(self) -> None:
        """Let the kernel forward frames for the next WATCHDOG_S."""
        with suppress(OSError):  # the kernel's backlog is full; the next call tries again
            self._socket.sendto(bytes(46), ("lo", _EXPERIMENTAL_ETHER_TYPE, 0, 0, bytes(6)))


class HeartbeatMonitor:
    """Asks one node for heartbeats, in the fast path process. Times are seconds of the monotonic clock."""

    def __init__(self, connection: socket.socket) -> None:
        connection.setblocking(False)
        self._connection = connection
        self._asked_at: float | None = None
        """When the unanswered request was sent."""
        self._alive_at = -math.inf
        self.is_alive = False
        """Whether the node may have forwarding entries."""

    def poll(self, now: float, *, is_watchdog_fed: bool) -> None:
        """Read the answer to the last request, and send the next request."""
        try:
            if self._asked_at is not None:
                is_permitted = self._connection.recv(1) == _YES
                # The answer may have waited in the socket, so it proves no later time than the request's.
                self._alive_at = self._asked_at
                self.is_alive = is_permitted and (self.is_alive or self.is_recent(now))
            self._asked_at = now
            self._connection.send(_YES if self.is_alive and is_watchdog_fed else _NO, socket.MSG_NOSIGNAL)
        except BlockingIOError:
            self.is_alive = self.is_alive and self.is_recent(now)
        except OSError:
            self.is_alive = False

    def is_recent(self, now: float) -> bool:
        """Return whether the node is known to have answered within SILENCE_S."""
        return now - self._alive_at <= SILENCE_S

    def close(self) -> None:
        """Stop asking."""
        self._connection.close()


class HeartbeatResponder:
    """Answers the requests for heartbeats in a node. It has a thread, because the event loop can be busy."""

    def __init__(self, connection: socket.socket, is_connected: Callable[[], bool]) -> None:
        self._connection, self._is_connected = connection, is_connected
        self.forwarded_at = self._permitted_at = time.monotonic()
        """When the process last said that the kernel forwards for this node."""
        self._is_suspended = False
        self._answering = threading.Lock()
        self._thread = threading.Thread(target=self._respond, name="heartbeats", daemon=True)
        self._thread.start()

    def _respond(self) -> None:
        with suppress(ConnectionError):  # the node's main connection reports the end of the process
            while request := self._connection.recv(1):
                if request == _YES:
                    self.forwarded_at = time.monotonic()
                with self._answering:
                    if is_permitted := not self._is_suspended and self._is_connected():
                        self._permitted_at = time.monotonic()
                self._connection.send(_YES if is_permitted else _NO, socket.MSG_NOSIGNAL)

    def suspend_if_expired(self) -> bool:
        """Return whether the last heartbeat has expired. If so, permit no forwarding until resume()."""
        with self._answering:
            self._is_suspended = time.monotonic() - self._permitted_at > PERMISSION_S
            return self._is_suspended

    def resume(self) -> None:
        """Permit forwarding again."""
        self._is_suspended = False

    def close(self) -> None:
        """Stop answering."""
        self._connection.shutdown(socket.SHUT_RDWR)
        self._thread.join()
        self._connection.close()
