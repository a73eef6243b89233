"""Keeps the idle HTTP connections of a client for its next requests."""

from ..stack.client_sockets import ClientConnection

type Origin = tuple[str, int]
"""The host and the port in a URL."""


class ConnectionPool:
    """The idle connections of one client, by the server that they lead to."""

    def __init__(self, idle_max: int) -> None:
        self._idle: dict[Origin, list[ClientConnection]] = {}
        self._room = idle_max

    def take(self, origin: Origin) -> ClientConnection | None:
        """Return the connection that was used last, unless its server has closed it."""
        idle = self._idle.get(origin)
        while idle:
            connection = idle.pop()
            self._room += 1
            if not idle:
                del self._idle[origin]
            if not connection.is_readable:
                return connection
            connection.close()
        return None

    def keep(self, origin: Origin, connection: ClientConnection) -> None:
        """Keep a connection whose response has been read. A full pool closes its stalest one."""
        self._idle.setdefault(origin, []).append(connection)
        self._room -= 1
        if self._room < 0:
            oldest, idle = next(iter(self._idle.items()))
            idle.pop(0).close()
            self._room += 1
            if not idle:
                del self._idle[oldest]

    def close(self) -> None:
        """Close all idle connections."""
        for idle in self._idle.values():
            for connection in idle:
                connection.close()
        self._idle.clear()
        self._room = 0
