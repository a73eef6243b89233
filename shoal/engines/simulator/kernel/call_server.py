"""Executes the simulated system calls of a user's Python program.

The program's process sends a batch of calls, and blocks. If the last call is a wait, virtual time advances
until an event or the deadline. The response carries the new time, received data and signals.
"""

import asyncio
import errno
import marshal
import os
from collections.abc import Callable, Coroutine
from dataclasses import dataclass, field
from typing import Any, Literal

import msgspec

from shoal.engines.simulator.kernel import calls, container_files, hang
from shoal.engines.simulator.kernel.calls import MESSAGE_BYTES_MAX, AnyCall
from shoal.engines.simulator.kernel.channel_table import IoChannelTable
from shoal.engines.simulator.kernel.channels import Data, DnsLookupChannel, StdinChannel
from shoal.engines.simulator.kernel.crash_points import DataFolderWatch
from shoal.engines.simulator.kernel.disk import HEALTHY, DiskFault
from shoal.engines.simulator.kernel.fork_server import ProgramProcess
from shoal.engines.simulator.kernel.inodes import VirtualInodeTable
from shoal.engines.simulator.kernel.output_forwarder import OutputForwarder
from shoal.engines.simulator.kernel.sleeper import InterruptibleSleeper
from shoal.engines.simulator.kernel.socket_calls import CallHandler, SocketCallHandlers
from shoal.engines.simulator.kernel.stopwatch import ComputingStopwatch
from shoal.node.programs.files import InMemoryFileSystem
from shoal.node.programs.process import Process
from shoal.node.programs.resolve import NameNotResolved, resolve_host_name, reverse_lookup
from shoal.testbed.computing import ComputingLog

SEGFAULT_CODE = 139
BUSY_MESSAGES_MAX = 100_000
"""A program that sends more messages than this without virtual time advancing is killed as livelocked."""
BUSY_OUTPUT_BYTES_MAX = 64 << 20
"""A program that prints more bytes than this without virtual time advancing is killed as livelocked."""
KILLED_CODE = 137
EAI_NONAME, EAI_AGAIN = -2, -3
"""Error codes of getaddrinfo(3)."""


def _decode_path(path: str) -> str:
    return os.fsdecode(path.encode("latin-1"))


class _Livelock(Exception):
    """A program keeps making calls or printing while virtual time stands still."""


@dataclass(eq=False, repr=False)
class SyscallServer:
    """Executes the simulated system calls of one running Python program, in its simulated container.

    Two callbacks inject faults. ``_disk_fault`` returns the container's current disk fault. ``_goes_on``
    decides whether the program may continue past a crash point; if not, the program blocks until it is
    killed.
    """

    _process: Process
    _running: ProgramProcess
    _inodes: VirtualInodeTable
    _disk_fault: Callable[[], DiskFault] = lambda: HEALTHY
    _goes_on: Callable[[Literal["line", "write"]], bool] = lambda _: True
    _data_folders: DataFolderWatch = field(default_factory=DataFolderWatch)
    _computing: ComputingLog = field(default_factory=ComputingLog)

    def __post_init__(self) -> None:
        self.aborted = ""
        """Why the program was aborted; "" if it exited normally or was stopped."""
        self._has_passed_crash_point = False
        self._sleeper = InterruptibleSleeper(self._process.clock)
        self._channels = IoChannelTable(self._sleeper.wake)
        self._signals: list[int] = []
        self._stopwatch = ComputingStopwatch(self._running, self._computing)
        self.stdin = self._channels.add(0, StdinChannel(self._channels.make_readiness_callback(0)))
        self._tasks: set[asyncio.Task[None]] = set()
        self._busy_since, self._busy_messages, self._busy_bytes = -1.0, 0, 0
        self._streams = OutputForwarder(self._process, self._running)
        self._handlers: dict[type[Any], CallHandler] = {
            calls.Nothing: lambda call: None,
            calls.Output: self._forward_output,
            calls.Handles: self._set_signal_handling,
            calls.Taken: self._mark_data_consumed,
            calls.Synced: self._file_call_handler(container_files.record_sync),
            calls.Resized: self._record_file_resize,
            calls.Unlinked: self._file_call_handler(container_files.record_unlink),
            calls.SyncsItself: self._file_call_handler(container_files.mark_always_synced),
            calls.Opened: lambda call: self._data_folders.record_opened_file(_decode_path(call.name)),
            calls.Inode: lambda call: self._inodes.virtual_inode_for(call.number),
            calls.WritesRefused: lambda call: self._disk_fault().count_affected_calls(call.count),
            calls.Resolve: lambda call: self._start_dns_lookup(call, resolve_host_name, call.name),
            calls.NameOf: lambda call: self._start_dns_lookup(call, reverse_lookup, call.address),
            **SocketCallHandlers(self._channels, self._process.sandbox).handlers_by_call_type(),
        }

    async def serve_until_exit(self) -> int:
        """Run the program until it exits, and return its exit code."""
        self._start_task(lambda: self._forward_stdin(self.stdin))
        try:
            return await self._serve_until_exit()
        finally:
            for task in self._tasks:
                task.cancel()
            self._sleeper.close()
            self._running.kill_and_wait()
            self._channels.close()

    def _start_task(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        task = self._process.start(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _serve_until_exit(self) -> int:  # noqa: PLR0915
        """Respond to the program's messages until it exits. Return its exit code."""
        connection, clock = self._running.connection, self._process.clock
        buffer = bytearray(MESSAGE_BYTES_MAX + 1)
        view = memoryview(buffer)
        while True:
            try:
                size = connection.recv_into(buffer)
            except BlockingIOError:
                if self._running.wait_while_starved():
                    continue
                self._streams.forward_unsent_output()
                return self._abort_program(hang.describe_hang(self._running))
            except ConnectionResetError:
                size = 0
            self._stopwatch.stop()
            if not size:
                self._streams.forward_unsent_output()
                self.aborted = "its process has died, from a crash in C code or at its memory limit"
                return SEGFAULT_CODE if self._streams.has_segfaulted else KILLED_CODE
            try:
                message = calls.decode(view[:size])
            except msgspec.DecodeError as error:
                return self._abort_program(f"the program sent the simulation an invalid message: {error}")
            queued = message.earlier
            if self._has_passed_crash_point:
                queued = await self._stop_after_crash_point(queued)
            for earlier in queued:
                self._execute_call(earlier)  # queued calls get no response
            call, number, result = message.call, 0, None
            if type(call) is calls.Exit:
                self._streams.forward_native_output()
                self.aborted = self._streams.unsupported_call_message() if call.code else ""
                return call.code & 255
            if type(call) is calls.Wait:
                self._streams.forward_native_output()
                await self._process.stdout.drain()
                if not (self._signals or self._channels.has_events):
                    await self._sleeper.sleep_until(call.until)
            elif type(call) is calls.Step:
                if not self._goes_on(call.moment):
                    await asyncio.Event().wait()  # until it is killed
            elif type(call) is calls.DiskCall:
                paths = list(map(_decode_path, call.paths))
                self._has_passed_crash_point = await self._data_folders.before_call(call.call, paths)
            elif type(call) is calls.Synced:
                number = await self._sync(call)
            else:
                number, result = self._execute_call(call)
            now = clock.now()
            try:
                self._check_for_livelock(now)
            except _Livelock as livelock:
                return self._abort_program(str(livelock))
            signals, self._signals = self._signals, []
            answer: Any = (
                number,
                result,
                now,
                clock.wall(),
                self._channels.pop_readiness_events(),
                signals,
                self._disk_fault().error,
            )
            self._stopwatch.start()
            try:
                connection.send(marshal.dumps(answer))
            except BlockingIOError:
                return self._abort_program(
                    "the program writes to the shim's socket, and does not read replies"
                )
            except ConnectionError:
                continue  # it has exited; the next recv reports that

    async def _sync(self, call: calls.Synced) -> int:
        """Sync a path, unless a fault or a crash point prevents it. Return 0, or the errno."""
        if self._disk_fault().error == errno.EIO:
            self._disk_fault().count_affected_calls()
            return errno.EIO
        if delay_s := self._disk_fault().delay_s:
            self._disk_fault().count_affected_calls(is_delay=True)
            await self._process.clock.sleep(delay_s)
        crashes_afterwards = await self._data_folders.before_call("sync", [_decode_path(call.path)])
        number, _ = self._execute_call(call)
        if crashes_afterwards:
            await self._data_folders.wait_while_crashed()
        return number

    async def _stop_after_crash_point(self, queued: list[calls.EarlierCall]) -> list[calls.EarlierCall]:
        """Record what the program's last call did to its files, and hold back all else until the kill.

        Return the calls that were held back, if the kill does not come.
        """
        held: list[calls.EarlierCall] = []
        for call in queued:
            if isinstance(call, calls.Resized | calls.Synced | calls.Opened):
                self._execute_call(call)
            else:
                held.append(call)
        await self._data_folders.wait_while_crashed()
        self._has_passed_crash_point = False
        return held

    def _execute_call(self, call: AnyCall) -> tuple[int, object]:
        """Execute one simulated system call. Return (0, result) on success, or (errno, None) on failure."""
        try:
            return 0, self._handlers[type(call)](call)
        except OSError as error:
            return error.errno or errno.EIO, None

    def _check_for_livelock(self, now: float) -> None:
        """Count a message from the program, and check that the program is not stuck in a busy loop.

        Raises _Livelock after too many messages or too much output without virtual time advancing.
        """
        if now != self._busy_since:
            self._busy_since, self._busy_messages, self._busy_bytes = now, 0, 0
        self._busy_messages += 1
        if self._busy_messages > BUSY_MESSAGES_MAX:
            raise _Livelock("the program makes calls in a loop without waiting for anything")
        if self._busy_bytes > BUSY_OUTPUT_BYTES_MAX:
            raise _Livelock(
                f"the program has written {self._busy_bytes >> 20} MiB without waiting for anything"
            )

    def _abort_program(self, reason: str) -> int:
        """Mark the program as aborted, and write the reason and the time to its stderr.

        Return the exit code of a killed process.
        """
        self.aborted = reason
        self._streams.write_shoal_message(f"{reason}, at {self._process.clock.now():.6f} s")
        return KILLED_CODE

    # -- calls ------------------------------------------------------------------------------------

    def _file_call_handler(self, act: Callable[[InMemoryFileSystem, str], None]) -> CallHandler:
        return lambda call: act(self._process.userland.files, _decode_path(call.path))

    def _record_file_resize(self, call: calls.Resized) -> None:
        inode = call.inode - calls.INODE_PADDING
        container_files.record_resize(self._process.userland.files, inode, call.before, call.start, call.size)

    def _forward_output(self, call: calls.Output) -> None:
        self._busy_bytes += len(call.data)
        self._streams.write(call)

    def _set_signal_handling(self, call: calls.Handles) -> None:
        def queue_signal() -> None:
            self._signals.append(call.signal)
            self._sleeper.wake()

        if call.is_handled:
            self._process.signals.on(call.signal, queue_signal)
        else:
            self._process.signals.off(call.signal)

    def _mark_data_consumed(self, call: calls.Taken) -> None:
        if (channel := self._channels.get(call.channel)) is not None:
            if channel.is_read:
                channel.on_eof_read()
            channel.is_read = True
            self._channels.mark_changed(call.channel)

    def _start_dns_lookup(
        self,
        call: calls.IoChannelSyscall,
        lookup: Callable[[Process, str], Coroutine[Any, Any, Data]],
        about: str,
    ) -> None:
        """Start a DNS lookup of the name or address ``about`` in a background task.

        The program gets the result later, as an event with the number ``call.channel``.
        """
        channel = self._channels.add(
            call.channel, DnsLookupChannel(self._channels.make_readiness_callback(call.channel))
        )

        async def run_lookup() -> None:
            try:
                channel.set_result(await lookup(self._process, about))
            except NameNotResolved as error:
                channel.set_result(EAI_AGAIN if error.is_temporary else EAI_NONAME)
            except OSError:  # the container has no socket left
                channel.set_result(EAI_AGAIN)

        self._start_task(run_lookup)

    async def _forward_stdin(self, channel: StdinChannel) -> None:
        """Copy the container's standard input into the program's input buffer, pausing while it is full."""
        while True:
            if data := await self._process.stdin.read(calls.DATA_BYTES_MAX):
                channel.append_input(data)
            else:
                channel.signal_eof()
                if not self._process.tty:
                    return
            await channel.has_room.wait()
