"""The relay: a process that joins the real machine's TCP connections to connections on the hosts' LAN.

It accepts clients on listening sockets of the real machine, and runs in a network namespace whose only
interface is on the LAN (node/real_machine). Every request of a load test passes here twice, so it uses
epoll(7) directly: asyncio would cost more than the kernel's own work. Bulk data moves through a pipe with
splice(2), without a copy, unless calls are followed (relay_tap.py).
"""

import contextlib
import errno
import fcntl
import math
import os
import select
import socket
import time
from typing import Any

from . import messages
from .relay_ends import End, HostLoopbackSockets, Pipe, RelayedPort, has_connected, open_socket, reset
from .relay_tap import Tap, Tapped, TappedConnection
from .sync_barrier import wait_for_folder_sync

CLIENTS_MAX = 4096
"""Clients that one port serves at the same time. A full port gives up its oldest unanswered handshake."""
ACCEPTED_MAX = 16
"""Connections accepted in a row, before the others get their turn."""
READ_BYTES = 32_768
"""A read that fills this buffer makes its direction change to splice(2), until a read is shorter."""
READ_AHEAD_BYTES = 256 << 10
"""While calls are followed, so much is read ahead of a slow peer, to see when a client sends and leaves."""
PIPE_BYTES, PIPES_MAX = 1 << 20, 16
"""An ordinary user may have 64 MiB in pipes (pipe(7)). Without a pipe, data is copied."""
LAST_READS_MAX = 64
"""Reads from a server whose port closes. The limit ends a server that goes on sending."""
SPIN_S = 0.0001
"""An answer usually comes within this time, and to wake a sleeping core takes tens of microseconds."""
CROWDED_S, CROWDED_PAUSE_S = 0.002, 1.0
"""If other work has kept the core for so long, polling pauses: a sleeping process gets its turn sooner."""
RETRY_S = 1.0
"""Pause before the next accept(2) when file descriptors or memory have run out."""

_READABLE, _WRITABLE = select.EPOLLIN, select.EPOLLOUT


class Relay:
    """Serves the ports that the node sends on ``control``, until the node closes that socket.

    While the socket ``sync_socket`` exists, no data overtakes the files that were written before it.
    """

    def __init__(self, control: socket.socket, sync_socket: str = "") -> None:
        self._control, self._sync_socket = control, sync_socket
        self._barrier = ""
        """The same, if it existed when the latest client came."""
        self._poll = select.epoll()
        self._poll.register(control, _READABLE)
        self._ports: dict[int, RelayedPort] = {}
        self._listeners: dict[int, tuple[socket.socket, RelayedPort]] = {}
        self._paused: list[int] = []
        self._resume_at = 0.0
        self._ends: dict[int, End] = {}
        self._free_pipes: list[Pipe] = []
        self._pipes = 0
        self._spins_from = 0.0
        self._tap: Tap | None = None
        self._loopback: HostLoopbackSockets | None = None

    def serve(self) -> None:
        """Relay connections until the node closes the control socket."""
        poll, ends = self._poll.poll, self._ends
        while True:
            for fd, events in poll(0) or self._wait_for_events():
                end = ends.get(fd)
                if end is None:
                    if fd in self._listeners:
                        self._accept_clients(*self._listeners[fd])
                    elif fd == self._control.fileno() and not self._handle_message():
                        return
                    continue
                try:
                    if end.events & _WRITABLE and events != _READABLE:
                        self._flush(end.peer)
                    if end.events & _READABLE and events != _WRITABLE:
                        self._forward(end)
                except BlockingIOError:
                    pass  # the event was for an earlier socket with this descriptor
                except OSError:
                    self._close(end, resets=True)
            if self._paused and time.monotonic() >= self._resume_at:
                self._resume_accepting()
            if self._tap is not None and time.monotonic() >= self._tap.due and not self._tap.send():
                self._end_tap()

    def _wait_for_events(self) -> list[tuple[int, int]]:
        """Poll for a moment, and then sleep until a socket is ready."""
        began = now = time.monotonic()
        while self._spins_from <= now < began + SPIN_S:
            os.sched_yield()  # a client or a server on this core goes first
            now = time.monotonic()
            if now - began > CROWDED_S:
                self._spins_from = now + CROWDED_PAUSE_S
            if ready := self._poll.poll(0):
                return ready
        if self._tap is not None and self._tap.due < math.inf:
            return self._poll.poll(max(0.0, self._tap.due - now))
        return self._poll.poll(RETRY_S if self._paused else -1)

    # -- the tap ----------------------------------------------------------------------------------

    def _start_tap(self, fd: int) -> None:
        self._end_tap()
        tap = self._tap = Tap(fd)
        for port in {end.port for end in self._ends.values()}:
            for server in port.servers:
                client = server.peer
                client.tapped = server.tapped = TappedConnection(
                    tap, client.socket, server.socket, is_new=False
                )

    def _end_tap(self) -> None:
        if self._tap is not None:
            self._tap.close()
            self._tap = None
            for end in self._ends.values():
                end.tapped = None
            for end in self._ends.values():
                self._update_events(end)

    # -- ports ------------------------------------------------------------------------------------

    def _handle_message(self) -> bool:
        message, fds = messages.receive(self._control)
        if message is None:
            self._end_tap()
            return False
        if "close" in message:
            self._close_port(self._ports.pop(message["close"]), ends_all=message["ends_all"])
            messages.send(self._control, {"closed": message["close"]}, ())
        elif "tap" in message:
            self._start_tap(fds[0])
        elif "loopback" in message:
            if self._loopback is not None:
                self._loopback.close()
            self._loopback = HostLoopbackSockets(fds[0]) if message["loopback"] else None
        elif "is_on_loopback" in message:
            self._ports[message["is_on_loopback"]].is_on_loopback = True
        else:
            self._add_listeners(message, fds)
        return True

    def _add_listeners(self, message: dict[str, Any], fds: list[int]) -> None:
        target = message["address"], message["port"]
        port = self._ports.setdefault(message["serve"], RelayedPort(target, message["hides_resets"]))
        for fd in fds:
            listener = socket.socket(fileno=fd)
            listener.setblocking(False)
            listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # its clients inherit this
            port.listeners.append(listener)
            self._listeners[fd] = listener, port
            self._poll.register(fd, _READABLE)

    def _close_port(self, port: RelayedPort, *, ends_all: bool) -> None:
        for listener in port.listeners:
            if self._tap is not None:
                self._tap.record(Tapped.PORT_CLOSED, 0, time.monotonic(), listener.getsockname()[1])
            self._poll.unregister(listener)  # closing would not do that while the node has the socket too
            del self._listeners[listener.fileno()]
            listener.close()
        if ends_all:
            for server in list(port.servers):
                self._drain(server)
                self._close(server, resets=True)

    def _drain(self, server: End) -> None:
        """Pass on a server's last words, which have arrived but are still unread."""
        with contextlib.suppress(OSError):
            for _ in range(LAST_READS_MAX):
                if server.events & _READABLE:
                    self._forward(server)

    def _accept_clients(self, listener: socket.socket, port: RelayedPort) -> None:
        self._barrier = self._sync_socket if os.path.exists(self._sync_socket) else ""
        for _ in range(ACCEPTED_MAX):
            try:
                client, _ = listener.accept()
            except BlockingIOError, ConnectionAbortedError:
                return
            except OSError:
                self._poll.modify(listener, 0)
                self._paused.append(listener.fileno())
                self._resume_at = time.monotonic() + RETRY_S
                return
            self._connect(client, port)

    def _resume_accepting(self) -> None:
        for fd in self._paused:
            if fd in self._listeners:
                self._poll.modify(fd, _READABLE)
        self._paused.clear()

    # -- connections ------------------------------------------------------------------------------

    def _connect(self, client: socket.socket, port: RelayedPort) -> None:
        """Begin a client's connection on the LAN. Until that is established, writing to it would block."""
        try:
            if len(port.servers) >= CLIENTS_MAX:
                self._give_up_oldest_handshake(port)
            if port.is_on_loopback and self._loopback is not None:
                server, target = self._loopback.open_socket(), ("127.0.0.1", port.target[1])
            else:
                server, target = open_socket(), port.target
        except OSError:
            reset(client)
            return
        client.setblocking(False)
        server.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if server.connect_ex(target) not in (0, errno.EINPROGRESS):
            server.close()
            reset(client)
            return
        outer, inner = End(client, port, is_connected=True), End(server, port, is_connected=False)
        outer.peer, inner.peer = inner, outer
        port.servers[inner] = None
        for end in outer, inner:
            self._ends[end.fd] = end
            self._poll.register(end.fd, _READABLE)
        if self._tap is not None:
            outer.tapped = inner.tapped = TappedConnection(self._tap, client, server, is_new=True)

    def _give_up_oldest_handshake(self, port: RelayedPort) -> None:
        """Make room in a full port. Raises OSError if all its connections are established."""
        for server in port.servers:
            if not has_connected(server):
                self._close(server, resets=True)
                return
        raise OSError(errno.EMFILE, "the port has too many clients")

    def _forward(self, end: End) -> None:
        """Read from an end, and write to its peer. Raises OSError."""
        try:
            if end.is_bulk and end.tapped is None and (pipe := self._take_pipe()) is not None:
                self._splice(end, pipe)
                return
            data = end.socket.recv(READ_BYTES)
        except ConnectionResetError:
            if not (end.port.hides_resets and end in end.port.servers):
                raise
            data = b""
            end.is_connected = True
        if self._barrier:
            wait_for_folder_sync(self._barrier)
        if end.tapped is not None:
            self._record_and_forward(end, end.tapped, data)
            return
        if not data:
            end.has_ended = True
            self._flush(end)
            return
        end.is_bulk = len(data) == READ_BYTES
        try:
            written = end.peer.socket.send(data)
        except BlockingIOError:
            written = 0
        if written < len(data):
            end.unsent = data[written:]
            self._update_events(end)

    def _record_and_forward(self, end: End, tapped: TappedConnection, data: bytes) -> None:
        tapped.record_read(end.socket, data)
        end.unsent, end.has_ended = end.unsent + data, not data
        try:
            self._flush(end)
        finally:
            if data:
                tapped.check_write(end.peer.socket)

    def _splice(self, end: End, pipe: Pipe) -> None:
        try:
            moved = os.splice(end.fd, pipe[1], PIPE_BYTES, flags=os.SPLICE_F_NONBLOCK)
        except OSError:
            self._free_pipes.append(pipe)
            raise
        wait_for_folder_sync(self._barrier)
        end.pipe, end.piped = pipe, moved
        end.is_bulk, end.has_ended = moved >= READ_BYTES, not moved
        self._flush(end)

    def _flush(self, end: End) -> None:
        """Write what was read from an end to its peer, and then pass on its EOF. Raises OSError."""
        peer = end.peer
        with contextlib.suppress(BlockingIOError):
            if end.unsent:
                end.unsent = end.unsent[peer.socket.send(end.unsent) :]
            elif end.pipe is not None and end.piped:
                end.piped -= os.splice(end.pipe[0], peer.fd, end.piped, flags=os.SPLICE_F_NONBLOCK)
        if end.pipe is not None and not end.piped:
            self._free_pipes.append(end.pipe)
            end.pipe = None
        if end.has_ended and not (end.unsent or end.is_passed_on):
            if peer.is_passed_on:
                self._close(end, resets=False)
                return
            if has_connected(peer):  # a shutdown would abort the handshake
                end.is_passed_on = True
                peer.socket.shutdown(socket.SHUT_WR)
            elif error := peer.socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                raise OSError(error, os.strerror(error))
        self._update_events(end)

    def _update_events(self, either: End) -> None:
        """Read an end only while its peer has taken everything, which passes back pressure on."""
        for end in either, either.peer:
            peer = end.peer
            is_full = len(end.unsent) > (0 if end.tapped is None else READ_AHEAD_BYTES)
            events = 0 if end.has_ended or is_full or end.piped else _READABLE
            if peer.unsent or peer.piped or (peer.has_ended and not peer.is_passed_on):
                events |= _WRITABLE
            if events == end.events:
                continue
            if not events:
                self._poll.unregister(end.fd)  # epoll would report a hang-up again and again
            elif end.events:
                self._poll.modify(end.fd, events)
            else:
                self._poll.register(end.fd, events)
            end.events = events

    def _close(self, either: End, *, resets: bool) -> None:
        if self._ends.get(either.fd) is not either:
            return
        if either.tapped is not None:
            either.tapped.record_end()
        for end in either, either.peer:
            del self._ends[end.fd]
            end.port.servers.pop(end, None)
            end.events = 0
            if end.pipe is not None:  # it holds data, so nobody else can use it
                self._pipes -= 1
                os.close(end.pipe[0])
                os.close(end.pipe[1])
            if resets and not end.peer.is_passed_on:
                reset(end.socket)
            else:
                end.socket.close()

    def _take_pipe(self) -> Pipe | None:
        if self._free_pipes:
            return self._free_pipes.pop()
        if self._pipes >= PIPES_MAX:
            return None
        try:
            pipe = os.pipe()
        except OSError:
            return None
        self._pipes += 1
        with contextlib.suppress(OSError):  # a smaller pipe is only slower
            fcntl.fcntl(pipe[1], fcntl.F_SETPIPE_SZ, PIPE_BYTES)
        return pipe
