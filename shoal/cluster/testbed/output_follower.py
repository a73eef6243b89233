"""Collects the output of a live cluster's containers, through a journal file on each node.

node/edge/telemetry/output_journal.py writes the journals. Output that is still in a pipe would be lost with
its node. So before a node is killed or frozen, its containers are stopped and it drains their pipes. If a
node dies in any other way, the logs of its running containers have a gap.
"""

from __future__ import annotations

import asyncio
import fcntl
import os
import secrets
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import msgspec

from shoal.cluster.connections import connect_node
from shoal.cluster.processes import is_process_alive, is_stopped_by_signal
from shoal.cluster.record import NodeEntry
from shoal.node.config import NodeConfig
from shoal.node.edge.telemetry.output_journal import (
    FILE_BYTES_MAX,
    JOURNALS,
    UNTIMED,
    Closed,
    Opened,
    Record,
    Resumed,
    append,
)
from shoal.node.errors import NodeError
from shoal.node.interfaces import NodeUnreachable
from shoal.node.model.contact_events import Called, Labelled, Overflowed, Sought
from shoal.node.model.output_events import Named, Wrote
from shoal.scenario.docker.commands import STARTING_S
from shoal.scenario.worlds.transcript import ContainerLogGap, ContainerOutput, ContainerOutputCollector

SYNC_S = 20.0
"""The timeout for a node to drain the pipes of its containers."""

_decode = msgspec.json.Decoder(Record).decode


class _ContainerOutputJournal:
    """Creates and reads the journal file to which one node appends the output of its containers.

    Raises OSError if the file cannot be created.
    """

    def __init__(
        self, node: str, directory: Path, transcript: ContainerOutputCollector, *, is_timed: bool
    ) -> None:
        self._node, self._transcript = node, transcript
        (directory / JOURNALS).mkdir(mode=0o700, exist_ok=True)
        ending = ".jsonl" if is_timed else UNTIMED
        self._path = directory / JOURNALS / f"{os.getpid()}-{secrets.token_hex(4)}{ending}"
        unlocked = self._path.with_suffix(".new")  # a node deletes a journal that has no lock
        self._descriptor = os.open(unlocked, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_EXCL, 0o600)
        fcntl.flock(self._descriptor, fcntl.LOCK_SH)
        self._file = unlocked.open("rb")
        unlocked.rename(self._path)
        self._partial_line = b""
        self._resumed = 0.0
        self.was_opened = False
        self.is_held = False
        """The programs of the node are stopped, and all their output is in the journal."""
        self.earlier: set[str] = set()
        """The ids of the containers that existed before the journal was opened."""
        self.ran_unwatched: set[str] = set()
        """The ids of the containers that ran before the node reported their contacts."""

    @property
    def is_deleted(self) -> bool:
        """Whether the node has deleted its file of container output, which it does when writing fails."""
        return os.fstat(self._descriptor).st_nlink == 0

    def append_record(self, record: Closed | Resumed) -> None:
        """Append a record to the node's output journal, for a frozen or dead node that cannot write it."""
        with suppress(OSError):  # without the note, the log counts as incomplete, or its lines as late
            append(self._descriptor, record)

    def read(self) -> None:
        """Read the new records of the node's journal file, and add them to the collected container output."""
        for piece in self._file:
            line, self._partial_line = self._partial_line + piece, b""
            if not line.endswith(b"\n"):
                self._partial_line = line
                return
            if line != b"\n":
                try:
                    self._apply_record(_decode(line))
                except msgspec.MsgspecError:
                    reason = f"a record in the journal of {self._node} is damaged"
                    self._mark_output_lost(reason)
                    self._transcript.contacts.gap = reason

    def _apply_record(self, record: Record) -> None:
        node, transcript = self._node, self._transcript
        match record:
            case Wrote():
                late_s = min(record.late_s, record.at - self._resumed)
                transcript.record_event(node, msgspec.structs.replace(record, late_s=late_s))
            case Opened():
                self._mark_output_lost(f"{node} ended before it had read all of it")
                transcript.on_node_down(node, time.monotonic())
                for container in record.containers:
                    transcript.record_event(node, container)
                transcript.record_gap(record.running, f"it ran before {node} began to follow it")
                self.ran_unwatched.update(record.running)
                if not self.was_opened:
                    self.earlier = {named.container for named in record.containers}
                self.was_opened = True
            case Closed():
                transcript.on_node_down(node, record.at)
            case Resumed():
                self._resumed = record.at
            case Labelled() | Called() | Sought() | Overflowed():
                transcript.contacts.record_event(node, record)
            case _:
                transcript.record_event(node, record)

    def _mark_output_lost(self, reason: str) -> None:
        self._transcript.record_gap(self._transcript.running_container_ids(self._node), reason)

    def close(self) -> None:
        """Delete the file of container output, which tells the node to stop saving that output."""
        self._path.unlink(missing_ok=True)
        self._file.close()
        os.close(self._descriptor)


class LiveOutputCollector:
    """Collects the stdout and stderr of the containers on all nodes of a live cluster.

    The callback ``entry`` takes a node's name and returns its current NodeEntry.
    """

    def __init__(
        self, configs: Mapping[str, NodeConfig], entry: Callable[[str], NodeEntry], *, is_timed: bool = True
    ) -> None:
        self._configs, self._entry, self._is_timed = configs, entry, is_timed
        self._transcript = ContainerOutputCollector(STARTING_S)
        self._journals: dict[str, _ContainerOutputJournal] = {}
        self._unfollowed: list[ContainerLogGap] = []

    async def start(self) -> None:
        """Start collecting container output, by creating a journal file for each node to write it to.

        A node that is down opens its file when it starts.
        """
        for node, config in self._configs.items():
            try:
                self._journals[node] = _ContainerOutputJournal(
                    node, config.directory, self._transcript, is_timed=self._is_timed
                )
            except OSError as error:
                self._unfollowed.append(ContainerLogGap("", f"{node} can have no output journal: {error}"))
        await asyncio.gather(*map(self._flush_output, self._journals))

    def close(self) -> None:
        """Stop collecting container output, and delete the nodes' journal files."""
        while self._journals:
            self._journals.popitem()[1].close()

    def needs_draining(self, node: str) -> bool:
        """Return whether the pipes of a node's containers may hold output that the node has not saved yet."""
        return node in self._journals and not self._journals[node].is_held

    async def drain_pipes(self, node: str) -> None:
        """Make a node save the output that is still buffered in its containers' stdout and stderr pipes.

        The caller must freeze the containers first, so that they cannot write more.
        """
        self._journals[node].is_held = await self._flush_output(node) is None

    def record_node_resumed(self, node: str) -> None:
        """Record that the containers of a node are about to be resumed."""
        if (journal := self._journals.get(node)) is not None and journal.is_held:
            journal.is_held = False
            journal.append_record(Resumed(time.monotonic()))

    def record_node_killed(self, node: str) -> None:
        """Mark a killed node's container output as complete, provided the node saved all of it beforehand."""
        if (journal := self._journals.get(node)) is not None and journal.is_held:
            journal.is_held = False
            journal.append_record(Closed(time.monotonic()))

    async def read(
        self,
        start: float,
        is_own: Callable[[Named], bool],
        *,
        project: str,
        others: bool,
        with_lines: bool = True,
    ) -> ContainerOutput:
        """Return the output collected so far from the containers that the predicate ``is_own`` selects.

        The result also covers new containers of the Compose project named ``project``, or all new containers
        if ``others`` is true. A container is new if it was created after collection began.
        """
        failures = await asyncio.gather(*map(self._flush_output, self._journals))
        for journal in self._journals.values():
            journal.read()
        earlier = {identity for journal in self._journals.values() for identity in journal.earlier}

        def is_included(container: Named) -> bool:
            is_wanted = others or (bool(project) and container.project == project)
            return is_own(container) or (is_wanted and container.container not in earlier)

        gaps = [
            gap
            for node, failure in zip(self._journals, failures, strict=True)
            for gap in self._output_gaps(node, failure, is_included)
        ]
        printed = self._transcript.read(start, time.monotonic(), is_included, with_lines=with_lines)
        printed = replace(printed, gaps=(*printed.gaps, *gaps, *self._unfollowed))
        return replace(printed, contacts_gap=printed.contacts_gap or next(self._contact_gaps(printed), ""))

    def _contact_gaps(self, printed: ContainerOutput) -> Iterator[str]:
        """Yield why contacts may be missing. They wait in no pipe, so a node's death loses none."""
        yield from (gap.reason for gap in printed.gaps if not gap.container)
        for program in printed.programs:
            if any(program.container_id in journal.ran_unwatched for journal in self._journals.values()):
                yield f"{program.container} ran before {program.node} began to follow it"

    def _output_gaps(
        self, node: str, failure: ContainerLogGap | None, is_wanted: Callable[[Named], bool]
    ) -> Iterator[ContainerLogGap]:
        """Yield a ContainerLogGap for each case in which container output from a node may have been lost.

        ``failure`` is the error from flushing the node's output, or None if the flush succeeded.
        """
        journal = self._journals[node]
        if journal.is_deleted:
            yield ContainerLogGap(
                "", f"the disk of {node} is full, or its journal has reached {FILE_BYTES_MAX >> 30} GiB"
            )
        elif failure is not None and not journal.was_opened and self._is_node_running(node):
            yield failure
        elif failure is not None and not journal.is_held:
            running = map(self._transcript.name_of, self._transcript.running_container_ids(node))
            yield from (
                ContainerLogGap(container.name, failure.reason)
                for container in running
                if is_wanted(container)
            )

    def _is_node_running(self, node: str) -> bool:
        process = self._entry(node).process
        return process is not None and is_process_alive(process) and not is_stopped_by_signal(process)

    async def _flush_output(self, node: str) -> ContainerLogGap | None:
        """Ask a node to save its containers' pending output.

        Return None on success, and otherwise a ContainerLogGap that explains the failure.
        """
        if not self._is_node_running(node):
            return ContainerLogGap("", f"{node} ended or was frozen before it had read all of it")
        try:
            async with connect_node(self._configs[node], SYNC_S) as client:
                await client.flush_container_output()
        except (NodeUnreachable, NodeError) as error:
            return ContainerLogGap("", f"{node} does not hand over the output of its containers: {error}")
        return None
