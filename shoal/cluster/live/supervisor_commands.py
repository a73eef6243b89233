"""The supervisor's command socket: one JSON request per connection, answered when the command is done.

Each row below shows an example request and its response:

    {"command": "restart", "node": "node-2"}, EOF  -->  {}, or {"error": "..."}
    {"command": "start-swarm-store"}, EOF          -->  {"store": "127.0.5.201:2379"}

Reads are non-blocking, so a slow client delays nobody else. No input can crash the supervisor.
"""

import contextlib
import selectors
import socket
import traceback
from collections.abc import Callable
from functools import partial
from pathlib import Path

import msgspec

from shoal.cluster.command import COMMAND_BYTES_MAX, Command, parse_supervisor_command
from shoal.cluster.live.etcd import EtcdFailed
from shoal.cluster.record import ClusterError
from shoal.node.edge.sockets import unix_socket

UNFINISHED_MAX = 64
"""The limit on connections with an incomplete command. Beyond it, the oldest is closed."""


class SupervisorCommandServer:
    """Reads commands from a unix socket and answers them, driven by the caller's selector."""

    def __init__(
        self,
        path: Path,
        selector: selectors.BaseSelector,
        execute: Callable[[Command], str],
        is_done: Callable[[Command], bool],
    ) -> None:
        """Listen for supervisor commands on the unix socket ``path``, which only the same user can open.

        Each command is passed to the callback ``execute``, which may raise ClusterError, EtcdFailed or
        OSError. If the command starts an etcd, the callback returns its address, and the client gets that
        address at once. Otherwise it returns "", and the client waits until ``is_done(command)`` is true.
        """
        self._selector = selector
        self._execute = execute
        self._is_done = is_done
        self._unfinished: dict[socket.socket, bytes] = {}
        self._unanswered: dict[socket.socket, Command] = {}
        path.unlink(missing_ok=True)
        self._listening = unix_socket.listen(path)
        selector.register(self._listening, selectors.EVENT_READ, self._accept_connection)

    def close(self) -> None:
        """Close all sockets, without unlinking the socket file."""
        for connection in (self._listening, *self._unfinished, *self._unanswered):
            connection.close()

    def answer_finished_commands(self) -> None:
        """Send the responses to pending commands that are now done."""
        for connection, command in list(self._unanswered.items()):
            if self._is_done(command):
                del self._unanswered[connection]
                _send_response(connection, {})

    def _accept_connection(self) -> None:
        try:
            connection, _ = self._listening.accept()
        except OSError:
            return  # the client has already disconnected
        connection.setblocking(False)
        if len(self._unfinished) >= UNFINISHED_MAX:
            self._drop_connection(next(iter(self._unfinished)))
        self._unfinished[connection] = b""
        self._selector.register(connection, selectors.EVENT_READ, partial(self._read_command, connection))

    def _read_command(self, connection: socket.socket) -> None:
        if connection not in self._unfinished:
            return  # it was closed in this same round of the selector
        try:
            data = connection.recv(COMMAND_BYTES_MAX)
        except BlockingIOError:
            return
        except OSError:  # the client has disconnected
            self._drop_connection(connection)
            return
        self._unfinished[connection] += data
        if not data or len(self._unfinished[connection]) > COMMAND_BYTES_MAX:
            self._selector.unregister(connection)
            result = self._run_command(self._unfinished[connection])
            del self._unfinished[connection]
            if isinstance(result, Command):
                self._unanswered[connection] = result
                self.answer_finished_commands()
            else:
                _send_response(connection, result)

    def _drop_connection(self, connection: socket.socket) -> None:
        self._selector.unregister(connection)
        del self._unfinished[connection]
        connection.close()

    def _run_command(self, sent: bytes) -> Command | dict[str, str]:
        """Parse and execute a command that a client has sent to the cluster's supervisor.

        If the command fails or starts a new etcd, return the response to send right away. Otherwise return
        the parsed Command, so that the caller can respond once the command has finished.
        """
        try:
            command = parse_supervisor_command(sent)
            store = self._execute(command)
        except (ClusterError, EtcdFailed, OSError) as error:
            return {"error": str(error)}
        except Exception as error:  # noqa: BLE001 - the cluster needs this process
            traceback.print_exc()
            return {"error": f"the supervisor has a bug: {error!r}"}
        return {"store": store} if store else command


def _send_response(connection: socket.socket, answer: dict[str, str]) -> None:
    with connection, contextlib.suppress(OSError):  # the client may have disconnected
        connection.sendall(msgspec.json.encode(answer))
