"""Tracks a program's channels (sockets, stdin, DNS lookups), and which of them have events to report."""

import errno
import marshal
from collections.abc import Callable

from shoal.engines.simulator.kernel.calls import ANSWER_DATA_BYTES_MAX
from shoal.engines.simulator.kernel.channels import Data, DnsLookupChannel, ProgramIoChannel
from shoal.node.stack.errors import os_error

CHANNELS_MAX = 4_096
LOOKUPS_MAX = 1_024
"""Extra channels for DNS lookups, which cannot report EMFILE. A jail's thread limit is reached first."""

ChannelEvent = tuple[int, int, int, Data]
"""(channel number, readiness bits, free send buffer in bytes, received data)."""


class IoChannelTable:
    """Maps numbers to a program's channels (sockets, stdin, DNS lookups), like a file descriptor table.

    ``wake`` is called when a channel has an event for the program, such as received data.
    """

    def __init__(self, wake: Callable[[], None]) -> None:
        self._wake = wake
        self._channels: dict[int, ProgramIoChannel] = {}
        self._changed: dict[int, None] = {}

    def add[AnyChannel: ProgramIoChannel](self, number: int, channel: AnyChannel) -> AnyChannel:
        """Register a socket, stdin or DNS lookup under ``number``, and return it.

        Raises OSError EMFILE if the table is full or the number is taken.
        """
        most = CHANNELS_MAX + (LOOKUPS_MAX if isinstance(channel, DnsLookupChannel) else 0)
        if len(self._channels) >= most or number in self._channels:
            channel.close()
            raise os_error(errno.EMFILE)
        self._channels[number] = channel
        self.make_readiness_callback(number)()
        return channel

    def get(self, number: int) -> ProgramIoChannel | None:
        """Return the socket, stdin or DNS lookup that has this number, or None."""
        return self._channels.get(number)

    def remove(self, number: int) -> ProgramIoChannel | None:
        """Remove and return the socket, stdin or DNS lookup with this number, if any. It stays open."""
        return self._channels.pop(number, None)

    def make_readiness_callback(self, number: int) -> Callable[[], None]:
        """Return a callback to invoke whenever a socket or stream may have become readable or writable.

        ``number`` identifies the socket or stream. The callback wakes the program if there is a new event.
        """

        def on_readiness_change() -> None:
            self._changed[number] = None
            if self._has_event(number):
                self._wake()

        return on_readiness_change

    def mark_changed(self, number: int) -> None:
        """Flag the socket or stream ``number`` as changed, so that the program is told its new state."""
        self._changed[number] = None

    def _has_event(self, number: int) -> bool:
        channel = self._channels.get(number)
        return channel is not None and channel.poll_flags != channel.reported

    @property
    def has_events(self) -> bool:
        """Whether any socket, stdin or DNS lookup has an event that the program has not received yet."""
        return any(map(self._has_event, self._changed))

    def pop_readiness_events(self) -> list[ChannelEvent]:
        """Return an event for each socket, stdin or DNS lookup that has changed, to send to the program.

        An event is (number, readiness bits, free send buffer, received data). The received data is removed
        from the simulator's buffers.
        """
        if not self._changed:
            return []
        events: dict[int, ChannelEvent] = {}
        size = 0
        postponed: dict[int, None] = {}
        while self._changed:  # taking data can send packets, which may change another channel
            batch, self._changed = self._changed, {}
            for number in batch:
                channel = self._channels.get(number)
                if channel is None:
                    continue
                if size >= ANSWER_DATA_BYTES_MAX and not channel.has_receive_call:
                    postponed[number] = None
                    continue
                data: Data = None
                if channel.is_read and size < ANSWER_DATA_BYTES_MAX and (data := channel.pop_received_data()):
                    channel.is_read = False
                    size += len(data) if isinstance(data, bytes) else len(marshal.dumps(data))
                if not data and number in events:
                    data = events[number][3]
                channel.reported = channel.poll_flags
                events[number] = number, channel.reported, channel.room, data
        self._changed = postponed
        return list(events.values())

    def close(self) -> None:
        """Close all sockets and other channels of a program that has exited."""
        for channel in self._channels.values():
            channel.close()
        self._channels.clear()
