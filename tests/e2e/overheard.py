"""A socket between the docker command and a node, which overhears the statuses of the answers."""

import re
import select
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

_STATUS = re.compile(rb"HTTP/1\.1 ([0-9]{3}) ")
CHUNK = 65536


class Overheard:
    """Passes every connection on. ``last``: the status of the last answer; 0 before the first."""

    def __init__(self, place: Path, node: Path) -> None:
        self.place = place
        self.last = 0
        self._node = node
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(str(place))
        self._listener.listen()

    def run(self) -> None:
        """Serve until closed."""
        with suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                threading.Thread(target=self._pass_on, args=(client,), daemon=True).start()

    def close(self) -> None:
        """Take no more connections."""
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _pass_on(self, client: socket.socket) -> None:
        with client, socket.socket(socket.AF_UNIX) as node, suppress(OSError):
            node.connect(str(self._node))
            other = {client: node, node: client}
            while True:
                for end in select.select([client, node], [], [])[0]:
                    data = end.recv(CHUNK)
                    if not data:
                        return
                    if end is node and (statuses := _STATUS.findall(data)):
                        self.last = int(statuses[-1])
                    other[end].sendall(data)


@contextmanager
def overheard(place: Path, node: Path) -> Iterator[Overheard]:
    """Listen at a place, for a node that listens at another one."""
    between = Overheard(place, node)
    threading.Thread(target=between.run, daemon=True).start()
    try:
        yield between
    finally:
        between.close()
