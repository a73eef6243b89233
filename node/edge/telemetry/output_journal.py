"""Appends the output of a node's containers to journal files, one event per line.

A process that wants the output, called a follower (shoal/engines/live/output_follower.py), creates a file
in the node's folder output-journals, and keeps it locked. The file can be read even while the node is frozen
or dead, and a restarted node reopens it before any container runs.

The node deletes a file that is no longer locked. It also deletes a file that it cannot write, which tells the
follower that output is missing.
"""

import asyncio
import fcntl
import os
import time
from collections import Counter, deque
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from ...agent import Agent
from ...chaos.contact_tap import ContactTap
from ...containers.defaults import BUILD_LABEL
from ...containers.output_tap import container_name_event, subscribe_to_container_output
from ...errors import Failed
from ...model.contact_events import ContactEvent
from ...model.output_events import CONTAINER_BYTES_MAX, OutputEvent, Started, Wrote
from .follower_files import FILE_BYTES_MAX, JOURNALS, UNTIMED, Closed, Opened, Record, append

TICK_S, UNTIMED_TICK_S = 0.01, 1.0
TICKS = 4
"""Ticks to remember. Data in a pipe at one tick is read before the third tick (loop iteration) after it."""
LOCK_TICKS = 100
"""Ticks between two checks whether the followers still hold their locks."""


@dataclass(slots=True)
class _JournalFile:
    descriptor: int
    size: int
    written: Counter[str] = field(default_factory=Counter)
    """Bytes of output written so far, by container."""


class ContainerOutputJournalWriter:
    """Copies the output of a node's containers into journal files, which testbeds create and read.

    It does nothing while no such file exists.
    """

    def __init__(self, directory: Path) -> None:
        self._folder = directory / JOURNALS
        self._files: dict[Path, _JournalFile] = {}
        self._agent: Agent | None = None
        self._contacts: ContactTap | None = None
        self._ticks: deque[float] = deque(maxlen=TICKS)
        self._ticking: asyncio.TimerHandle | None = None
        self._tick_s = TICK_S
        self._starts: dict[str, tuple[float, float]] = {}
        """By container: when its last start began, and when the node could read its pipes."""

    def subscribe_to_output(self, agent: Agent) -> None:
        """Start to copy the output of the node's containers into the journal files.

        Call this before starting ``agent``, which runs the containers, so that no output is missed.
        """
        self._agent = agent
        self._contacts = ContactTap(agent, time.monotonic, self._write)
        subscribe_to_container_output(
            agent.instances, agent.container_records, agent.events, time.monotonic, self._write
        )
        agent.supervisor.before_start.append(self._on_container_starting)
        self._open_new_journals()

    def flush_printed_output(self) -> None:
        """Write everything that the containers have printed so far to the output journal files.

        Newly created journal files are opened first. Raises Failed if one cannot be opened.
        """
        try:
            self._open_new_journals()
        except OSError as error:
            raise Failed(f"an output journal cannot be opened: {error}") from None
        self._read_pipes()

    def close(self) -> None:
        """Write the containers' remaining output and an end marker to the journal files, and close them.

        Call this after all containers have exited.
        """
        self._read_pipes()
        for path in list(self._files):
            self._append_record(path, Closed(time.monotonic()))
        while self._files:
            os.close(self._files.popitem()[1].descriptor)

    def _read_pipes(self) -> None:
        if self._agent is not None and self._files:
            for instance in self._agent.instances.by_id.values():
                instance.console.read_pending_output()

    def _open_new_journals(self) -> None:
        assert self._agent is not None
        assert self._contacts is not None
        for path in sorted(set(self._folder.glob("*.jsonl")) - self._files.keys()):
            try:
                descriptor = os.open(path, os.O_WRONLY | os.O_APPEND)
            except FileNotFoundError:
                continue  # its follower has just ended
            self._files[path] = _JournalFile(descriptor, os.fstat(descriptor).st_size)
            running = (
                identity for identity, instance in self._agent.instances.by_id.items() if instance.is_running
            )
            records = self._agent.container_records.all_newest_first()
            containers = (
                container_name_event(record) for record in records if BUILD_LABEL not in record.spec.labels
            )
            self._append_record(path, Opened(tuple(containers), tuple(running)))
            self._contacts.start()
        is_timed = not all(path.name.endswith(UNTIMED) for path in self._files)
        self._tick_s = TICK_S if is_timed else UNTIMED_TICK_S
        if self._ticking is None:
            self._ticks.clear()
            self._measure_lag_and_clean_up(0)

    def _on_container_starting(self, identity: str) -> None:
        if self._files:
            self._starts[identity] = time.monotonic(), float("inf")

    def _write(self, event: OutputEvent | ContactEvent) -> None:
        if not self._files:
            return
        if isinstance(event, Started) and event.container in self._starts:
            self._starts[event.container] = self._starts[event.container][0], event.at
        if isinstance(event, Wrote):
            late_s = round(event.at - self._earliest_print_time(event.container), 3)
            event = msgspec.structs.replace(event, late_s=late_s)
        for path, file in list(self._files.items()):
            if isinstance(event, Wrote):
                if file.written[event.container] > CONTAINER_BYTES_MAX:
                    continue  # the follower has the same limit, and has seen it exceeded
                file.written[event.container] += len(event.data)
            self._append_record(path, event)

    def _earliest_print_time(self, container: str) -> float:
        """Return the earliest time at which a container may have printed the output that was just read.

        Output waits in its pipe while the event loop lags, or while the container is still starting.
        """
        since = self._ticks[0]
        began, readable = self._starts.get(container, (since, since))
        return min(since, began) if since <= readable else since

    def _append_record(self, path: Path, record: Record) -> None:
        file = self._files[path]
        try:
            file.size += append(file.descriptor, record)
        except OSError:
            self._delete_journal_file(path)
        else:
            if file.size > FILE_BYTES_MAX:
                self._delete_journal_file(path)

    def _delete_journal_file(self, path: Path) -> None:
        os.close(self._files.pop(path).descriptor)
        path.unlink(missing_ok=True)
        if not self._files and self._contacts is not None:
            self._contacts.stop()

    def _measure_lag_and_clean_up(self, number: int) -> None:
        """Run the periodic timer that measures event loop lag, which shows how late output may be read.

        Every LOCK_TICKS runs, it also deletes the journal files that their readers no longer keep locked.
        """
        self._ticks.append(time.monotonic())
        if number % LOCK_TICKS == 0:
            self._starts = {
                key: times for key, times in self._starts.items() if self._has_started_recently(key, times[1])
            }
            for path, file in list(self._files.items()):
                with suppress(BlockingIOError):  # its follower still holds the lock
                    fcntl.flock(file.descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    self._delete_journal_file(path)
        loop = asyncio.get_running_loop()
        self._ticking = (
            loop.call_later(self._tick_s, self._measure_lag_and_clean_up, number + 1) if self._files else None
        )

    def _has_started_recently(self, container: str, readable: float) -> bool:
        assert self._agent is not None
        return readable >= self._ticks[0] and container in self._agent.instances.by_id
