"""Executes a program's simulated socket calls.

The program sees an OSError raised here as the call's errno.
"""

import errno
from collections.abc import Callable
from typing import Any

from shoal.engines.simulator.kernel import calls
from shoal.engines.simulator.kernel.channel_table import IoChannelTable
from shoal.engines.simulator.kernel.channels import TcpChannel, UdpChannel
from shoal.node.stack.errors import os_error
from shoal.node.stack.sandbox import Sandbox
from shoal.node.stack.sockets import TextAddress

CallHandler = Callable[[Any], object]


class SocketCallHandlers:
    """The handlers for one program's socket calls, on its container's network stack."""

    def __init__(self, channels: IoChannelTable, sandbox: Sandbox) -> None:
        self._channels = channels
        self._sandbox = sandbox

    def handlers_by_call_type(self) -> dict[type[Any], CallHandler]:
        """Return the handler for each type of call."""
        return {
            calls.OpenSocket: self._handle_open,
            calls.Bind: lambda call: self._socket_channel(call).bind(call.host, call.port),
            calls.Listen: lambda call: self._tcp_channel(call).listen(call.backlog),
            calls.Accept: self._handle_accept,
            calls.Connect: lambda call: self._socket_channel(call).connect(call.host, call.port),
            calls.Send: self._handle_send,
            calls.SendTo: lambda call: self._udp_channel(call).socket.send(call.data, (call.host, call.port)),
            calls.Receive: self._handle_receive,
            calls.ReceiveFrom: self._receive_from,
            calls.SocketError: lambda call: self._socket_channel(call).socket_errno,
            calls.Shutdown: self._handle_shutdown,
            calls.LocalAddress: lambda call: self._socket_channel(call).local_address,
            calls.Close: self._close,
        }

    def _socket_channel(self, call: calls.IoChannelSyscall) -> TcpChannel | UdpChannel:
        channel = self._channels.get(call.channel)
        if not isinstance(channel, TcpChannel | UdpChannel):
            raise os_error(errno.EBADF)
        self._channels.mark_changed(call.channel)
        return channel

    def _tcp_channel(self, call: calls.IoChannelSyscall) -> TcpChannel:
        channel = self._socket_channel(call)
        if not isinstance(channel, TcpChannel):
            raise os_error(errno.EOPNOTSUPP)
        return channel

    def _udp_channel(self, call: calls.IoChannelSyscall) -> UdpChannel:
        channel = self._socket_channel(call)
        if not isinstance(channel, UdpChannel):
            raise os_error(errno.EISCONN)
        return channel

    def _handle_open(self, call: calls.OpenSocket) -> None:
        changes = self._channels.make_readiness_callback(call.channel)
        kind = TcpChannel if call.kind == calls.STREAM else UdpChannel
        self._channels.add(call.channel, kind(changes, self._sandbox))

    def _handle_accept(self, call: calls.Accept) -> tuple[TextAddress, TextAddress]:
        accepted = self._tcp_channel(call).accept()
        changes = self._channels.make_readiness_callback(call.connection)
        self._channels.add(call.connection, TcpChannel(changes, self._sandbox, accepted))
        return accepted.remote, accepted.local

    def _handle_send(self, call: calls.Send) -> int:
        channel = self._socket_channel(call)
        if isinstance(channel, UdpChannel):
            channel.socket.send(call.data)
            return len(call.data)
        taken = channel.connected_stream().try_write(call.data)
        if not taken and call.data:
            raise os_error(errno.EAGAIN)
        return taken

    def _handle_receive(self, call: calls.Receive) -> bytes:
        data = self._tcp_channel(call).connected_stream().take(calls.DATA_BYTES_MAX)
        if data is None:
            raise os_error(errno.EAGAIN)
        return data

    def _receive_from(self, call: calls.ReceiveFrom) -> tuple[bytes, str, int]:
        datagram = self._udp_channel(call).socket.receive_nowait()
        if datagram is None:
            raise os_error(errno.EAGAIN)
        data, (host, port) = datagram
        return data, host, port

    def _handle_shutdown(self, call: calls.Shutdown) -> None:
        stream = self._tcp_channel(call).connected_stream()
        if call.how != calls.SHUT_READING:
            stream.finish()

    def _close(self, call: calls.Close) -> None:
        channel = self._channels.remove(call.channel)
        if channel is not None:
            channel.close(aborts=call.aborts)
