"""Takes the commands of users to a supervisor: one JSON object a connection, answered when it is done.

    {"command": "restart", "node": "node-2"}, end  -->  {}, or {"error": "..."}
    {"command": "start-swarm-store"}, end          -->  {"store": "127.0.5.201:2379"}

Each connection is read as its bytes come, so that a slow one holds up nobody, and nothing that is sent can
end the supervisor.
"""

from __future__ import annotations

import contextlib
import selectors
import socket
import traceback
from collections.abc import Callable
from functools import partial
from pathlib import Path

import msgspec

from shoal.cluster.command import COMMAND_BYTES_MAX, Command, parse_command
from shoal.cluster.live.etcd import EtcdFailed
from shoal.cluster.record import ClusterError
from shoal.node.edge.sockets import unix_socket

UNFINISHED_MAX = 64
"""Connections that have not sent their whole command. If there are more, the oldest is closed."""


class CommandServer:
    """Reads commands from a unix socket and answers them. The caller's selector says when there is work."""

    def __init__(
        self,
        path: Path,
        selector: selectors.BaseSelector,
        execute: Callable[[Command], str],
        is_done: Callable[[Command], bool],
    ) -> None:
        """Listen at ``path``; only its owner can connect.

        ``execute`` returns the address of a new store, or "". It raises ClusterError, EtcdFailed, OSError.
        A command that is not done when it returns is answered by answer_done() later.
        """
        self._selector = selector
        self._execute = execute
        self._is_done = is_done
        self._unfinished: dict[socket.socket, bytes] = {}
        self._unanswered: dict[socket.socket, Command] = {}
        path.unlink(missing_ok=True)
        self._listening = unix_socket.listen(path)
        selector.register(self._listening, selectors.EVENT_READ, self._accept)

    def close(self) -> None:
        """Close all sockets; the file stays."""
        for connection in (self._listening, *self._unfinished, *self._unanswered):
            connection.close()

    def answer_done(self) -> None:
        """Answer those whose commands are done by now."""
        for connection, command in list(self._unanswered.items()):
            if self._is_done(command):
                del self._unanswered[connection]
                _answer(connection, {})

    def _accept(self) -> None:
        try:
            connection, _ = self._listening.accept()
        except OSError:
            return  # the caller has gone again
        connection.setblocking(False)
        if len(self._unfinished) >= UNFINISHED_MAX:
            self._drop(next(iter(self._unfinished)))
        self._unfinished[connection] = b""
        self._selector.register(connection, selectors.EVENT_READ, partial(self._read, connection))

    def _read(self, connection: socket.socket) -> None:
        if connection not in self._unfinished:
            return  # it was closed in this same round of the selector
        try:
            data = connection.recv(COMMAND_BYTES_MAX)
        except BlockingIOError:
            return
        except OSError:  # the caller has gone
            self._drop(connection)
            return
        self._unfinished[connection] += data
        if not data or len(self._unfinished[connection]) > COMMAND_BYTES_MAX:
            self._selector.unregister(connection)
            result = self._handle(self._unfinished[connection])
            del self._unfinished[connection]
            if isinstance(result, Command):
                self._unanswered[connection] = result
                self.answer_done()
            else:
                _answer(connection, result)

    def _drop(self, connection: socket.socket) -> None:
        self._selector.unregister(connection)
        del self._unfinished[connection]
        connection.close()

    def _handle(self, sent: bytes) -> Command | dict[str, str]:
        """Execute a command; return it, or else the answer: a new store, or what went wrong."""
        try:
            command = parse_command(sent)
            store = self._execute(command)
        except (ClusterError, EtcdFailed, OSError) as error:
            return {"error": str(error)}
        except Exception as error:  # noqa: BLE001 - the cluster needs this process
            traceback.print_exc()
            return {"error": f"the supervisor has a bug: {error!r}"}
        return {"store": store} if store else command


def _answer(connection: socket.socket, answer: dict[str, str]) -> None:
    with connection, contextlib.suppress(OSError):  # the caller may have gone
        connection.sendall(msgspec.json.encode(answer))
