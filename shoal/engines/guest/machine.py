"""Boots a guest kernel, exchanges messages with it, and limits its memory use and wall-clock run time."""

import os
import re
import select
import struct
import subprocess
import threading
import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, cast

import msgspec

from shoal.engines.guest.computing import GuestComputingMeter
from shoal.engines.guest.kernel.build import CachedKernel
from shoal.engines.guest.messages import (
    LENGTH,
    MARK,
    UNPACKING_DATE,
    Data,
    Deployed,
    Play,
    Reply,
    Request,
    Tick,
    Unplayable,
    encode_frame,
)
from shoal.engines.guest.modes import detect_jail_method, launcher_command
from shoal.node.errors import InvalidParameter
from shoal.system.decoding import prepared
from shoal.system.linux import namespaces
from shoal.system.linux.root_advice import change_kernel
from shoal.system.machine import timeouts
from shoal.testbed.interface import Unsupported

MEMORY, SECONDS = "SHOAL_GUEST_MEMORY_MB", "SHOAL_GUEST_SECONDS"
DEFAULTS = {MEMORY: 4096, SECONDS: 1800}
MESSAGE_BYTES_MAX = 1 << 30
CONSOLE_BYTES_MAX = 20_000
NEVER_NS = 1 << 62
STEP_NS = 5000
"""The mean virtual time that a system call takes."""
STALLS_US = (300, 30_000, 3000)
"""The longest stall of a container's thread, in microseconds. Seeds cycle through these; 0 has no stalls."""
MANY_MAPPINGS = b"a process has reached vm.max_map_count"
"""The console message by which patch/mappings.c reports that the real kernel refuses more memory mappings."""
_PLAN = struct.Struct("<6Q")
_ORDER = struct.Struct("<3Q")


class GuestExitedEarly(Exception):
    """Raised when a guest ends early, for example because it has crashed or exceeded a resource limit.

    The message tells the user what happened and what to do about it.
    """


def resource_limit_from_environment(name: str) -> int:
    """Return the limit in the environment variable ``name``, or its default. Raises InvalidParameter."""
    text = os.environ.get(name) or str(DEFAULTS[name])
    if not (text.isascii() and text.isdecimal() and 0 < int(text) < 1 << 20):
        raise InvalidParameter(f'{name} must be a whole number from 1 to 1048575, not "{text}"')
    return int(text)


@dataclass(frozen=True, slots=True)
class BootConfig:
    """The parameters with which a guest kernel boots: its archives, seed, memory size and start date.

    Two guests with equal parameters run identically if Shoal sends them the same messages.
    """

    kernel: CachedKernel
    archives: Sequence[Path]
    shared: Sequence[str] = ()
    """The folders of this machine that the guest may read."""
    seed: int = 0
    stop_s: float | None = None
    """The time in the timeline at which the debug prompt opens. Programs in the guest cannot read it."""
    memory_mb: int = field(default_factory=lambda: resource_limit_from_environment(MEMORY))
    """The guest's memory in MB, in addition to the memory that the unpacked archives take."""
    date: int = UNPACKING_DATE
    """The Unix time at which the guest's calendar starts."""
    is_fast: bool = True
    """Whether to use the fast mode, provided that the kernel supports it and a jail is available."""

    @property
    def archive_bytes(self) -> int:
        return sum(path.stat().st_size for path in self.archives)


def _max_thread_stall_us(seed: int) -> int:
    return STALLS_US[seed % len(STALLS_US)] if seed else 0


class GuestMachine:
    """Starts and stops one guest kernel, and exchanges messages with it.

    Use it as a context manager, or call `start` and `close`. The guest also ends when this process does.
    """

    def __init__(
        self, boot: BootConfig, *, takes_snapshot: bool = False, cancelled: threading.Event | None = None
    ) -> None:
        """Set up a guest without booting it yet.

        With ``takes_snapshot``, the guest saves its state after deployment, and can play many runs from that
        state. Such a guest cannot be paused for debugging. ``cancelled`` ends a wait for a message.
        """
        self._boot, self.takes_snapshot = boot, takes_snapshot
        self.is_running = False
        self.computing: GuestComputingMeter | None = None
        """Has the CPU time of the programs of the latest run, if that has a limit on latency."""
        self.message_bytes_max = MESSAGE_BYTES_MAX
        self._cancelled = cancelled or threading.Event()
        self._left_s = self._left_for_branch_s = float(resource_limit_from_environment(SECONDS))
        self._unsent, self._received, self._console = bytearray(), bytearray(), bytearray()
        self._open = ExitStack()

    def __enter__(self) -> GuestMachine:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def start(self) -> None:
        """Boot the guest."""
        boot = self._boot
        with ExitStack() as theirs, ExitStack() as ours:
            files = [
                theirs.enter_context(path.open("rb"))
                for path in (*boot.archives, boot.kernel.executable_path)
            ]
            (plan, self._to_guest), (self._from_guest, replies) = os.pipe(), os.pipe()
            for stack, descriptor in ((theirs, plan), (theirs, replies), (ours, self._from_guest)):
                stack.callback(os.close, descriptor)
            ours.callback(self._stop_launcher)
            descriptors = [plan, replies, *(file.fileno() for file in files)]
            self._launcher: subprocess.Popen[bytes] | None = None
            self._launcher = self._launch_machine_process(descriptors)
            self._open = ours.pop_all()
        stop_ns = NEVER_NS if boot.stop_s is None else max(1, round(boot.stop_s * 1e9))
        stall_us = _max_thread_stall_us(boot.seed)
        os.set_blocking(self._to_guest, False)
        mappings_max = int(namespaces.read_proc_file("/proc/sys/vm/max_map_count") or 0)
        self._unsent += _PLAN.pack(boot.seed, len(boot.archives), STEP_NS, stall_us, stop_ns, mappings_max)
        self.is_running = True

    def close(self) -> None:
        """Stop the guest kernel, and discard its snapshot if it has one."""
        self.is_running = False
        self._open.close()

    def _launch_machine_process(self, descriptors: list[int]) -> subprocess.Popen[bytes]:
        boot = self._boot
        settings = {
            "descriptors": descriptors,
            "memory_mb": boot.memory_mb + (boot.archive_bytes >> 20),
            "shared": boot.shared,
            "date": boot.date,
            "way": detect_jail_method().way,
            "is_fast": boot.is_fast and boot.kernel.has_fast_mode,
        }
        command, environment = launcher_command(settings)
        return subprocess.Popen(  # noqa: S603 - our own module
            command,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            pass_fds=descriptors,
            start_new_session=True,  # a signal from the terminal would be an input of the run
        )

    def _stop_launcher(self) -> None:
        os.close(self._to_guest)
        if self._launcher is not None:
            self._launcher.communicate()

    def queue_message(self, message: Request) -> None:
        """Queue a message for the guest. It is sent while the caller waits in `receive_message`."""
        self._unsent += encode_frame(message)

    def queue_play_request(
        self, request: Play, cancelled: threading.Event | None = None, *, stalls: bool = True
    ) -> None:
        """Queue the request that makes the guest play a scenario.

        Call this after queuing the Deploy message, or after the previous run has ended. Another thread can
        abort the run by setting the event ``cancelled``; `receive_message` then raises GuestExitedEarly.
        With ``stalls``, the seed delays the containers' threads at random, which are the guest's latencies.
        """
        stall_us = _max_thread_stall_us(request.seed) if stalls else 0
        self.computing = None
        self._cancelled, self._left_s = cancelled or threading.Event(), self._left_for_branch_s
        self._unsent += _ORDER.pack(self.takes_snapshot, request.seed, stall_us)
        self.queue_message(request)

    def _write_queued_bytes(self) -> None:
        try:
            del self._unsent[: os.write(self._to_guest, self._unsent)]
        except BrokenPipeError:  # its console tells why the guest has ended
            self._unsent.clear()

    def receive_message(self) -> Reply:
        """Wait for the guest's next message, and return it.

        Raises GuestExitedEarly if the guest ends first, and Unsupported if the guest reports that it cannot
        carry out the request.
        """
        while isinstance(message := self._receive_any_message(), Tick):
            self._answer_tick(message)
        if isinstance(message, Unplayable):
            raise Unsupported(message.reason)
        if isinstance(message, Deployed):  # the deploy counts for each branch, as for a run from boot
            self._left_for_branch_s = self._left_s
            return self.receive_message()
        return message

    def _receive_any_message(self) -> Reply:
        while (frame := self._pop_received_message()) is None:
            self._poll_pipes()
        try:
            return cast(Reply, msgspec.msgpack.decode(frame, type=prepared(Reply)))
        except (msgspec.DecodeError, RecursionError) as error:
            raise GuestExitedEarly(
                f"the guest has sent what Shoal cannot read ({error}): report it"
            ) from None

    def _answer_tick(self, tick: Tick) -> None:
        assert self._launcher is not None
        if self.computing is None:
            self.computing = GuestComputingMeter(self._launcher.pid, tick.at)
        else:
            self.computing.end_period(tick.at)
        self.queue_message(Data(b""))

    def _pop_received_message(self) -> bytes | None:
        received = self._received
        text = len(received) if (mark := received.find(MARK)) < 0 else mark
        self._append_to_console(received[:text])
        del received[:text]
        if len(received) < (start := len(MARK) + LENGTH.size):
            return None
        if (end := start + LENGTH.unpack_from(received, len(MARK))[0]) > self.message_bytes_max:
            size = f"{self.message_bytes_max >> 20} MiB"
            raise GuestExitedEarly(f"the guest has sent a message of more than {size}: play a shorter run")
        if len(received) < end:
            return None
        frame = bytes(received[start:end])
        del received[:end]
        return frame

    def _append_to_console(self, text: bytes | bytearray) -> None:
        self._console += text
        del self._console[:-CONSOLE_BYTES_MAX]

    def _poll_pipes(self) -> None:
        assert self._launcher is not None
        console, began = cast(IO[bytes], self._launcher.stdout).fileno(), time.monotonic()
        poll = select.poll()
        for descriptor in (self._from_guest, console):
            poll.register(descriptor, select.POLLIN)
        if self._unsent:
            poll.register(self._to_guest, select.POLLOUT)
        ready = dict(poll.poll(timeouts.STEP_S * 1000))
        if self._to_guest in ready:
            self._write_queued_bytes()
        self._left_s -= min(time.monotonic() - began, timeouts.GAP_S)  # a laptop may have slept
        if self._cancelled.is_set():
            raise GuestExitedEarly("the run was interrupted")
        if self._left_s < 0:
            limit_s = resource_limit_from_environment(SECONDS)
            reason = f"the guest has used its {limit_s} s of real time: raise {SECONDS}"
            if MANY_MAPPINGS in self._console:
                remedy = change_kernel("sysctl vm.max_map_count=1048576")
                reason += f", or speed up its large processes: {remedy}"
            raise GuestExitedEarly(reason)
        if self._from_guest in ready and (data := os.read(self._from_guest, 1 << 20)):
            self._received += data
        elif console in ready:
            if not (data := os.read(console, 1 << 16)):
                raise GuestExitedEarly(self._describe_exit_reason())
            self._append_to_console(data)

    def _describe_exit_reason(self) -> str:
        text = self._console.decode(errors="replace")
        if re.search("[Oo]ut of memory|deadlocked on memory|unpacking failed: write error", text):
            return f"the guest has used its {self._boot.memory_mb} MB of memory: raise {MEMORY}"
        if of_host := re.search("not syncing: (the host .*)", text):
            return f"Shoal's guest has ended early: {of_host[1]}"
        lines = text.partition("Kernel panic - not syncing: Attempted")[0].splitlines()
        lines = [line.strip() for line in lines if line.strip() and "umid" not in line]
        return f"Shoal's guest has ended early: {' / '.join(lines[-5:]) or 'it was killed'}"
