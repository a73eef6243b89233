"""Assembles the output of containers into lines, and records where output was lost, in every engine."""

import signal
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from shoal.node.model.output import STDOUT
from shoal.node.model.output_events import (
    CONTAINER_BYTES_MAX,
    Ended,
    Healthy,
    Named,
    OutputEvent,
    Started,
    Wrote,
)
from shoal.scenario.results.result import Line
from shoal.testbed import last_error
from shoal.testbed.contacts import Contact, ContactCollector
from shoal.testbed.exits import STOPPED, ProgramExit
from shoal.testbed.last_error import TimedLine
from shoal.testbed.line_store import LineStore
from shoal.testbed.panics import find_panic

CONTAINER_LINES_MAX = 1_000_000
LINES_MAX = 2 * CONTAINER_LINES_MAX
BYTES_MAX = 2 * CONTAINER_BYTES_MAX
"""The most output of all containers together. Beyond it, lines are dropped, and the log has a gap."""
CONTAINERS_MAX = 100_000
EXITS_MAX = 10_000
"""The most exits that are recorded for one container."""


class ContainerLogGap(NamedTuple):
    """A gap in a container's output. If ``container`` is empty, any container may be affected."""

    container: str
    reason: str

    def __str__(self) -> str:
        logs = f"the log of {self.container} is" if self.container else "the logs of containers are"
        return f"{logs} incomplete: {self.reason}"


class MainProcessSummary(NamedTuple):
    """The history of a container's main process: whether it runs, its exits, and its last output lines."""

    container: str
    service: str
    failed_start: str
    """How it exited, if it failed at startup; else ""."""
    aborted: str = ""
    """Why a simulation could not run it to its end."""
    is_running: bool = False
    error: str = ""
    """How it exited, if that was with an error and it has not run since."""
    exits: tuple[ProgramExit, ...] = ()
    running_since: float | None = None
    was_healthy: bool = False
    last_lines: tuple[str, ...] = ()
    """The last lines that the program has printed since its latest start."""
    node: str = ""
    container_id: str = ""
    assertion_file: str = ""
    aborted_at: float = 0.0
    """When it was aborted, in seconds since the start."""


@dataclass(frozen=True, slots=True)
class ContainerOutput:
    """All that containers have printed until a moment. Times are seconds since the start."""

    lines: Sequence[Line] = ()
    """All printed lines, in chronological order."""
    late_s: Sequence[float] = ()
    """For each line, how much earlier than its timestamp it may have been printed."""
    unfinished: tuple[Line, ...] = ()
    """Last lines that have no newline yet. They are in ``lines``, too."""
    gaps: tuple[ContainerLogGap, ...] = ()
    programs: tuple[MainProcessSummary, ...] = ()
    contacts: tuple[Contact, ...] = ()
    """Who has tried to reach whom, with one entry for each ordered pair of containers."""
    contacts_gap: str = ""
    """Why contacts may be missing, or "" if they are complete."""
    cursor: int = 0
    """As ``after`` of a later read, it skips the lines that were whole by now."""

    def unpacked(self) -> ContainerOutput:
        """Return the output with all its lines in memory, as a message needs them."""
        return replace(self, lines=tuple(self.lines), late_s=tuple(self.late_s))

    def log_gaps_of(self, containers: Iterable[str] = ()) -> list[ContainerLogGap]:
        """Return the gaps in the logs of the given containers, or in all logs if ``containers`` is empty."""
        names = set(containers)
        return [gap for gap in self.gaps if not names or not gap.container or gap.container in names]


@dataclass(slots=True)
class _PartialLine:
    """A partial line, buffered until its newline arrives."""

    at: float
    since: float
    """The earliest time at which its first byte was written."""
    data: bytearray


@dataclass(slots=True, eq=False)
class _ContainerLog:
    """The output buffers, counters and exit history of one container."""

    named: Named
    node: str
    number: int
    lines: int = 0
    size: int = 0
    parts: dict[int, _PartialLine] = field(default_factory=dict)
    """The unfinished last line of each stream."""
    gap: str = ""
    is_full: bool = False
    has_run: bool = False
    running_since: float | None = None
    has_worked: bool = False
    """It has ended without an error, or with stdout as its last output."""
    wrote_stdout_last: bool = False
    error: str = ""
    failure: str = ""
    aborted: str = ""
    aborted_at: float = 0.0
    longest_s: float = 0.0
    """The duration of its longest run that exited with an error."""
    was_healthy: bool = False
    was_healthy_in_this_run: bool = False
    exits: list[ProgramExit] = field(default_factory=list)
    last_lines: deque[TimedLine] = field(default_factory=lambda: deque(maxlen=last_error.LINES_MAX))
    """The last lines since the program's latest start."""


class ContainerOutputCollector:
    """Collects the output lines, starts and exits of all containers on all nodes.

    It also detects programs that fail to start: they always exit with an error within ``start_s`` seconds,
    and their last output is not on stdout.
    """

    def __init__(self, start_s: float) -> None:
        self._start_s = start_s
        self._logs: dict[str, _ContainerLog] = {}
        self._lines = LineStore()
        self._size = 0
        self._has_too_many = False
        self.contacts = ContactCollector()
        self.own_exits = 0
        """How often programs have exited without being stopped."""

    def record_event(self, node: str, event: OutputEvent) -> None:
        """Process the next output or lifecycle event of a container on ``node``."""
        log = self._logs.get(event.container)
        if log is None:
            if isinstance(event, Named) and len(self._logs) < CONTAINERS_MAX:
                self._logs[event.container] = _ContainerLog(event, node, len(self._logs))
            self._has_too_many |= len(self._logs) >= CONTAINERS_MAX
            return
        match event:
            case Wrote():
                self._append_output(log, event)
            case Named():
                log.named = event
            case Started():
                log.has_run, log.running_since = True, event.at
            case Ended():
                self._record_exit(log, event)
            case Healthy():
                log.was_healthy = log.was_healthy_in_this_run = True

    def running_container_ids(self, node: str) -> list[str]:
        """Return the ids of the containers that run on a node."""
        logs = self._logs.items()
        return [identity for identity, log in logs if log.node == node and log.running_since is not None]

    def record_gap(self, containers: Iterable[str], reason: str) -> None:
        """Record that output of the containers with these ids is missing."""
        for identity in containers:
            if (log := self._logs.get(identity)) is not None:
                log.gap, log.has_run = log.gap or reason, True

    def record_program_abort(self, container: str, reason: str, at: float) -> None:
        """Record when and why the simulator had to abort a container's program. ``container`` is an id."""
        if (log := self._logs.get(container)) is not None and not log.aborted:
            log.aborted, log.aborted_at = reason.partition("\n")[0], at

    def on_node_down(self, node: str, at: float) -> None:
        """Record all running programs of a node as killed, because the node went down."""
        for identity in self.running_container_ids(node):
            self._record_exit(
                self._logs[identity], Ended(identity, at, 128 + signal.SIGKILL, is_stopped=True)
            )

    def name_of(self, container: str) -> Named:
        """Return the name and service of the container with this id."""
        return self._logs[container].named

    def read(
        self,
        start: float,
        now: float,
        counts: Callable[[Named], bool] = lambda _: True,
        *,
        with_lines: bool = True,
        after: int = 0,
    ) -> ContainerOutput:
        """Return the output that containers have printed so far, with times relative to ``start``.

        ``counts`` is a filter function that selects the containers to include. By default, all are included.
        ``after`` is the ``cursor`` of an earlier read.
        """
        logs = dict.fromkeys(log for log in self._logs.values() if counts(log.named))
        store, unfinished = self._lines if with_lines else LineStore(), []
        if any(log.parts for log in logs):
            store = store.copy()
        for log in logs:
            for part in log.parts.values():
                text = _decode_line(part.data)
                store.append(part.at, part.at - part.since, log.number, text)
                unfinished.append(Line(at=round(part.at - start, 6), who=log.named.name, what=text))
        lines, late_s = store.read({log.number: log.named.name for log in logs}, start, after)
        gaps = [ContainerLogGap(log.named.name, log.gap) for log in logs if log.gap]
        if self._has_too_many:
            gaps.append(ContainerLogGap("", f"only {CONTAINERS_MAX:,} containers are followed"))
        return ContainerOutput(
            lines=lines,
            late_s=late_s,
            unfinished=tuple(unfinished),
            gaps=tuple(gaps),
            programs=tuple(self._summarize_program(log, start, now) for log in logs if log.has_run),
            contacts=self.contacts.read({log.named.container: log.named.name for log in logs}, start, now),
            contacts_gap=gaps[-1].reason if self._has_too_many else self.contacts.gap,
            cursor=len(self._lines),
        )

    def _summarize_program(self, log: _ContainerLog, start: float, now: float) -> MainProcessSummary:
        is_running = log.running_since is not None
        return MainProcessSummary(
            container=log.named.name,
            service=log.named.service,
            failed_start=self._describe_failed_start(log, now),
            aborted=log.aborted,
            aborted_at=log.aborted_at - start if log.aborted else 0.0,
            is_running=is_running,
            error="" if is_running else log.error,
            exits=tuple(end._replace(started=end.started - start, at=end.at - start) for end in log.exits),
            running_since=None if log.running_since is None else log.running_since - start,
            was_healthy=log.was_healthy,
            last_lines=tuple(line.text for line in log.last_lines),
            node=log.node,
            assertion_file=log.named.assertion_file,
            container_id=log.named.container,
        )

    def _describe_failed_start(self, log: _ContainerLog, now: float) -> str:
        # A restart policy starts it again and again, so it can be running at any moment.
        lives = log.running_since is not None and now - log.running_since > 2 * log.longest_s
        return "" if log.has_worked or lives or log.longest_s > self._start_s else log.failure

    def _append_output(self, log: _ContainerLog, event: Wrote) -> None:
        if event.data:
            log.wrote_stdout_last = event.stream == STDOUT
        if log.is_full or not event.data:
            return
        log.size += len(event.data)
        self._size += len(event.data)
        *ends, rest = event.data.split(b"\n")
        late_s = event.late_s
        if ends and (part := log.parts.pop(event.stream, None)) is not None:
            self._store_line(log, event.at, event.at - part.since if late_s else 0.0, part.data + ends.pop(0))
        for line in ends:
            self._store_line(log, event.at, late_s, line)
        if log.size > CONTAINER_BYTES_MAX:
            self._truncate_log(log, f"it printed more than {CONTAINER_BYTES_MAX >> 20} MiB")
        elif self._size > BYTES_MAX:
            self._truncate_log(log, f"all containers together printed more than {BYTES_MAX >> 20} MiB")
        elif rest and not log.is_full:
            part = log.parts.setdefault(event.stream, _PartialLine(event.at, event.at - late_s, bytearray()))
            part.at = event.at
            part.data += rest

    def _store_line(self, log: _ContainerLog, at: float, late_s: float, line: bytes | bytearray) -> None:
        if log.is_full:
            return
        if log.lines >= CONTAINER_LINES_MAX:
            self._truncate_log(log, f"it printed more than {CONTAINER_LINES_MAX:,} lines")
        elif len(self._lines) >= LINES_MAX:
            self._truncate_log(log, f"all containers together printed more than {LINES_MAX:,} lines")
        else:
            text = _decode_line(line)
            log.lines += 1
            if text:
                log.last_lines.append(TimedLine(at, text))
            self._lines.append(at, late_s, log.number, text)

    def _truncate_log(self, log: _ContainerLog, reason: str) -> None:
        log.gap, log.is_full = log.gap or reason, True
        log.last_lines.clear()  # they are not the last any more

    def _record_exit(self, log: _ContainerLog, event: Ended) -> None:
        at, exit_code = event.at, event.exit_code
        for stream in list(log.parts):
            part = log.parts.pop(stream)
            self._store_line(log, part.at, part.at - part.since, part.data)
        ran_s = 0.0 if log.running_since is None else at - log.running_since
        log.running_since, log.error = None, ""
        last_lines = list(log.last_lines)
        panic = find_panic(last_lines, exit_code, at)
        message = panic or last_error.line_explaining_exit(last_lines)
        end = ProgramExit(
            started=at - ran_s,
            at=at,
            code=exit_code,
            message=message,
            is_stopped=event.is_stopped and not event.is_unhealthy,
            is_unhealthy=event.is_unhealthy,
            is_out_of_memory=event.is_out_of_memory,
            is_panic=bool(panic),
            was_healthy=log.was_healthy_in_this_run,
            wrote_stderr_last=bool(last_lines) and not log.wrote_stdout_last,
            error_report=last_error.report_around(message, last_lines),
            last_line=last_lines[-1].text[: last_error.LENGTH_MAX] if last_lines else "",
        )
        if not end.is_stopped:
            self.own_exits += 1
        if len(log.exits) < EXITS_MAX:
            log.exits.append(end)
        log.last_lines.clear()
        log.was_healthy_in_this_run = False
        log.has_worked |= log.wrote_stdout_last and exit_code not in STOPPED[1:]
        if exit_code not in STOPPED:
            last = f": {message}" if message else ""
            log.failure = f"it ended at once with exit code {exit_code}{last}"
            log.error = f"exit code {exit_code}{last}"
            log.longest_s = max(log.longest_s, ran_s)
        elif exit_code == 0 or ran_s > 2 * log.longest_s:
            log.has_worked = True


def _decode_line(line: bytes | bytearray) -> str:
    return line.decode(errors="replace").rstrip("\r")
