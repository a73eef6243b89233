"""Offers a session's server at a private unix socket, for a driver that opens its own connections."""

import contextlib
import select
import socket
import tempfile
import threading
from collections.abc import Iterator

from shoal.databases.session import Tunnels

READ_BYTES_MAX = 1 << 16


@contextlib.contextmanager
def unix_relay(tunnels: Tunnels) -> Iterator[str]:
    """Yield the path of a socket that only this user can open. Raises OSError if the server is down."""
    first = tunnels.open()
    # Not in TMPDIR, which can be too long for the path of a socket.
    with (
        tempfile.TemporaryDirectory(prefix="shoal-", dir="/tmp") as folder,
        socket.socket(socket.AF_UNIX) as listener,
    ):
        listener.bind(path := f"{folder}/server.sock")
        listener.listen()
        accepting = threading.Thread(target=_accept, args=(listener, first, tunnels), daemon=True)
        accepting.start()
        try:
            yield path
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            accepting.join()


def _accept(listener: socket.socket, spare: socket.socket | None, tunnels: Tunnels) -> None:
    with contextlib.suppress(OSError):  # the listener was shut down
        while True:
            threading.Thread(target=_relay, args=(listener.accept()[0], spare, tunnels), daemon=True).start()
            spare = None


def _relay(driver: socket.socket, spare: socket.socket | None, tunnels: Tunnels) -> None:
    # A socket that the session has closed raises ValueError in poll.
    with contextlib.suppress(OSError, ValueError), driver, spare or tunnels.open() as server:
        directions = {driver.fileno(): (driver, server), server.fileno(): (server, driver)}
        readable = select.poll()
        for descriptor in directions:
            readable.register(descriptor, select.POLLIN)
        while True:
            for descriptor, _ in readable.poll():
                source, target = directions[descriptor]
                if not (data := source.recv(READ_BYTES_MAX)):
                    return
                target.sendall(data)
