"""Keeps a container's stdout and stderr in a log of limited size, and streams them to clients.

The log holds timestamped lines, and drops the oldest first. New output also goes to the clients of `docker
attach` and `docker logs -f`, and to registered callbacks.
"""

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable, Sequence
from dataclasses import dataclass, field
from itertools import islice
from typing import Literal

from ..interfaces import Clock
from ..model.output import STDERR, STDOUT, DockerAttachOptions, DockerLogsOptions, Output
from ..model.times import format_rfc3339, parse_rfc3339

LOG_BYTES_MAX = 16_777_216
"""The size limit of one container's log; beyond it, the oldest lines are dropped."""
LOG_LINES_MAX = 200_000
"""A second limit, for very short lines: each takes far more memory than its bytes."""
LINE_BYTES_MAX = 16_384
"""A longer line is logged in parts, as by the engine."""
BACKLOG_BYTES_MAX = 1_048_576
"""A reader with more unread output is disconnected."""
LOST = "(output lost: this reader is too slow)\n"
"""The last message that a disconnected slow reader gets."""
SLOW_BYTES = 4 * LINE_BYTES_MAX
"""Backpressure threshold: a reader with more unread output blocks the program, as a full pipe does."""

Stream = Literal[1, 2]


@dataclass(slots=True)
class LogRotation:
    """Emulates Docker's log rotation (`max-size`, `max-file`), to decide which log lines are kept."""

    file_bytes: int
    files: int
    size_of: Callable[[Output], int]
    _firsts: deque[int] = field(default_factory=deque)
    """The number of each file's first line."""
    _written: int = 0

    def count_line_and_rotate(self, number: int, line: Output, oldest: int) -> int:
        """Add a new line to the log's size, and return the number of the oldest line to keep.

        ``number`` is the line number of the new line, and ``oldest`` is that of the first line in the log.
        """
        if not self._firsts or self._written >= self.file_bytes:
            self._firsts.append(number)
            self._written = 0
        self._written += self.size_of(line)
        while len(self._firsts) > self.files or (len(self._firsts) > 1 and self._firsts[1] <= oldest):
            self._firsts.popleft()
        return self._firsts[0]


class ConsoleReader:
    """Streams a program's output to one client of `docker logs` or `docker attach`.

    It yields the existing log lines in ``earlier``, and then new output. It ends when the program exits, when
    it is closed, or when too much new output is left unread.
    """

    def __init__(
        self,
        forget: Callable[[ConsoleReader], None],
        earlier: Iterable[Output],
        *,
        stdout: bool,
        stderr: bool,
    ) -> None:
        self._forget = forget
        self._wanted = (STDOUT if stdout else 0, STDERR if stderr else 0)
        self._earlier = deque(line for line in earlier if line.stream in self._wanted)
        self._queue: asyncio.Queue[Output | None] = asyncio.Queue()
        self._backlog = 0
        self.backlog_bytes_max = BACKLOG_BYTES_MAX
        self._ended = False
        self._drained = asyncio.Event()
        self._drained.set()

    def enqueue_output(self, output: Output) -> None:
        """Queue new output for the client, if the client asked for that stream (stdout or stderr).

        If too much output is unread, close this reader.
        """
        if self._ended or output.stream not in self._wanted:
            return
        self._backlog += len(output.data)
        self._queue.put_nowait(output)
        if self._backlog > SLOW_BYTES:
            self._drained.clear()
        if self._backlog > self.backlog_bytes_max:
            self._queue.put_nowait(Output(STDERR, LOST.encode()))
            self.close()

    def close(self) -> None:
        """Stop sending new output to this client. It can still read the queued output, and then gets EOF."""
        if not self._ended:
            self._ended = True
            self._drained.set()
            self._forget(self)
            self._queue.put_nowait(None)

    @property
    def is_slow(self) -> bool:
        """Whether ``wait_until_drained`` would wait."""
        return not self._drained.is_set()

    async def wait_until_drained(self) -> None:
        """Wait until the client has at most SLOW_BYTES of output left to read, or this reader is closed."""
        await self._drained.wait()

    async def __aiter__(self) -> AsyncIterator[Output]:
        while self._earlier:
            yield self._earlier.popleft()
        while (output := await self._queue.get()) is not None:
            self._backlog -= len(output.data)
            if self._backlog <= SLOW_BYTES:
                self._drained.set()
            yield output

    async def read_batches(self, bytes_max: int) -> AsyncGenerator[Sequence[Output]]:
        """Yield the output in batches of whatever is ready, each up to about ``bytes_max`` bytes."""
        batch: list[Output] = []
        size = 0
        async for output in self:
            batch.append(output)
            size += len(output.data)
            if size >= bytes_max or not (self._earlier or self._queue.qsize()):
                yield batch
                batch, size = [], 0
        if batch:
            yield batch


class Console:
    """Logs a program's stdout and stderr, and streams them to `docker logs` and `docker attach` clients.

    The console of a container's main program is kept when the container restarts.
    """

    def __init__(self, clock: Clock, *, keeps_log: bool = True) -> None:
        self._clock, self._keeps_log = clock, keeps_log
        self._log: deque[Output] = deque()
        self._log_bytes = 0
        self.forgotten = 0
        """How many lines have been dropped from the log."""
        self.listeners: list[Callable[[], None]] = []
        """Callbacks that run after each new log line."""
        self.taps: list[Callable[[Stream, bytes], None]] = []
        """Callbacks that get all output as it is written, regardless of the log's limits."""
        self.pipes: dict[int, Callable[[], None]] = {}
        """File descriptor -> callback that drains one pipe of a real program into this console."""
        self.log_bytes_max = LOG_BYTES_MAX
        self._rotation: LogRotation | None = None
        self._parts: dict[Stream, bytes] = {}
        self._readers: dict[ConsoleReader, None] = {}

    def enable_rotation(self, rotation: LogRotation | None) -> None:
        """Turn on rotation of the container's log (`--log-opt max-size`), unless it is already on.

        The lines that are already in the log count towards the size limit.
        """
        if self._rotation is None and rotation is not None:
            self._rotation = rotation
            for number, line in enumerate(self._log, self.forgotten):
                rotation.count_line_and_rotate(number, line, self.forgotten)

    # -- for the program ---------------------------------------------------------------------------

    def write(self, stream: Stream, data: bytes) -> None:
        """Append a program's stdout or stderr data to the log, and pass it to all attached clients."""
        now = format_rfc3339(self._clock.wall())
        for reader in list(self._readers):
            reader.enqueue_output(Output(stream, data, now))
        for tap in self.taps:
            tap(stream, data)
        if not self._keeps_log:
            return
        pending = self._parts.pop(stream, b"") + data
        begin = 0
        while begin < len(pending):
            limit = begin + LINE_BYTES_MAX
            end = pending.find(b"\n", begin, limit) + 1 or limit
            if end > len(pending):
                self._parts[stream] = pending[begin:]
                return
            self._append_to_log(Output(stream, pending[begin:end], now))
            begin = end

    def read_pending_output(self) -> None:
        """Read the pending output from a real program's pipes now, even if attached clients are lagging."""
        for empty in self.pipes.values():
            empty()

    def _append_to_log(self, line: Output) -> None:
        number = self.forgotten + len(self._log)
        first = (
            self._rotation.count_line_and_rotate(number, line, self.forgotten)
            if self._rotation is not None
            else 0
        )
        self._log.append(line)
        self._log_bytes += len(line.data)
        while (
            self.forgotten < first or self._log_bytes > self.log_bytes_max or len(self._log) > LOG_LINES_MAX
        ):
            self._log_bytes -= len(self._log.popleft().data)
            self.forgotten += 1
        for listener in self.listeners:
            listener()

    def log_lines_from(self, number: int) -> list[Output]:
        """Return the retained log lines from line ``number`` on; the first line ever logged is number 0."""
        count = max(0, self.forgotten + len(self._log) - number)
        return list(islice(reversed(self._log), count))[::-1]  # from the end, since the log may be long

    def preload_saved_log(self, number: int, lines: Iterable[Output]) -> None:
        """Fill the container's log with previously saved lines, the first of which is line ``number``."""
        self.forgotten = number
        self._log.extend(lines)
        self._log_bytes = sum(len(line.data) for line in self._log)

    @property
    def has_readers(self) -> bool:
        """Whether a client gets new output as it is written."""
        return bool(self._readers)

    @property
    def has_slow_readers(self) -> bool:
        """Whether ``wait_for_slow_readers`` would wait."""
        return any(reader.is_slow for reader in self._readers)

    async def wait_for_slow_readers(self) -> None:
        """Wait until no `docker logs` or `docker attach` client has a large backlog of unread output."""
        for reader in list(self._readers):
            await reader.wait_until_drained()

    def write_notice(self, text: str, *, is_terminal: bool) -> None:
        """Add a line from Shoal itself to the program's output."""
        line = f"shoal: {text}".encode(errors="replace") + (b"\r\n" if is_terminal else b"\n")
        self.write(STDOUT if is_terminal else STDERR, line)

    def flush_and_close_readers(self) -> None:
        """Handle the program's exit: log any unterminated last line, and close all readers."""
        now = format_rfc3339(self._clock.wall())
        for stream, part in list(self._parts.items()):
            self._append_to_log(Output(stream, part, now))
        self._parts.clear()
        for reader in list(self._readers):
            reader.close()

    # -- for readers ------------------------------------------------------------------------------

    def attach_reader(self, spec: DockerAttachOptions) -> ConsoleReader:
        """Return a reader for `docker attach`: the log so far, live output, or both."""
        earlier = self._log if spec.logs else ()
        reader = ConsoleReader(self._remove_reader, earlier, stdout=spec.stdout, stderr=spec.stderr)
        if spec.stream:
            self._readers[reader] = None
        else:
            reader.close()
        return reader

    def read(self, spec: DockerLogsOptions, *, running: bool) -> ConsoleReader:
        """Return a reader that yields the log lines for `docker logs`.

        If ``spec.follow`` is set and the program is running, the reader then streams new output.
        """
        is_limited = spec.since_s or spec.until_s
        lines = [line for line in self._log if not is_limited or _is_in_time_range(line, spec)]
        if spec.tail is not None:
            lines = lines[len(lines) - min(spec.tail, len(lines)) :]
        reader = ConsoleReader(self._remove_reader, lines, stdout=spec.stdout, stderr=spec.stderr)
        if spec.follow and running:
            self._readers[reader] = None
        else:
            reader.close()
        return reader

    def _remove_reader(self, reader: ConsoleReader) -> None:
        self._readers.pop(reader, None)


def _is_in_time_range(line: Output, spec: DockerLogsOptions) -> bool:
    timestamp = parse_rfc3339(line.time)
    return timestamp >= spec.since_s and (not spec.until_s or timestamp <= spec.until_s)
