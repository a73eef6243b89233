"""Collects the output of a live cluster's containers, through a journal file on each node.

node/edge/telemetry/output_journal.py writes the journals. Output that is still in a pipe would be lost with
its node. So before a node is killed or frozen, its containers are stopped and it drains their pipes. If a
node dies in any other way, the logs of its running containers have a gap.
"""

import asyncio
import math
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace

import msgspec

from shoal.cluster.connections import connect_node
from shoal.cluster.hosts.client import HostUnreachable
from shoal.cluster.hosts.host import Host
from shoal.cluster.hosts.output import READ_BYTES_MAX
from shoal.docker.deployment.commands import STARTING_S
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.edge.telemetry.follower_files import (
    FILE_BYTES_MAX,
    Closed,
    Opened,
    Record,
    Resumed,
)
from shoal.node.errors import NodeError
from shoal.node.interfaces import NodeUnreachable
from shoal.node.model.contact_events import Called, Labelled, Overflowed, Sought
from shoal.node.model.output_events import Healthy, Named, Wrote
from shoal.system.decoding import prepared
from shoal.testbed.transcript import ContainerLogGap, ContainerOutput, ContainerOutputCollector

SYNC_S = 20.0
"""The timeout for a node to drain the pipes of its containers."""
ORDER_S = 1e-7
"""The least time between two records whose times were translated."""

_decode = msgspec.json.Decoder(prepared(Record)).decode


class _ContainerOutputJournal:
    """Creates and reads the journal file to which one node appends the output of its containers.

    Raises OSError or HostUnreachable if the file cannot be created.
    """

    def __init__(self, host: Host, transcript: ContainerOutputCollector, *, is_timed: bool) -> None:
        self._host, self._node, self._transcript = host, host.config.name, transcript
        host.output.open_journal(is_timed)
        self.gap = ""
        """Why the rest of the journal is missing."""
        self._newest = -math.inf
        self._partial_line = b""
        self._resumed = 0.0
        self.was_opened = False
        self.is_held = False
        """The programs of the node are stopped, and all their output is in the journal."""
        self.earlier: set[str] = set()
        """The ids of the containers that existed before the journal was opened."""
        self.ran_unwatched: set[str] = set()
        """The ids of the containers that ran before the node reported their contacts."""

    def read(self) -> None:
        """Read the new records of the node's journal file, and add them to the collected container output."""
        try:
            has_more = True
            while has_more:
                data = self._host.output.read_journal()
                has_more = len(data) == READ_BYTES_MAX
                *lines, self._partial_line = (self._partial_line + data).split(b"\n")
                for line in filter(None, lines):
                    self._apply_line(line)
            if self._host.output.is_journal_deleted():
                self.gap = (
                    f"the disk of {self._node} is full, or its journal has reached {FILE_BYTES_MAX >> 30} GiB"
                )
        except HostUnreachable as error:
            self.gap = str(error)

    def _apply_line(self, line: bytes) -> None:
        try:
            self._apply_record(self._on_own_clock(_decode(line)))
        except msgspec.MsgspecError:
            reason = f"a record in the journal of {self._node} is damaged"
            self._mark_output_lost(reason)
            self._transcript.contacts.gap = reason

    def _on_own_clock(self, record: Record) -> Record:
        """Give a record the latest time that it can have on this machine, and keep the node's order.

        A line counts as that much later than its earliest time, so the judge allows for the clock's error.
        """
        if isinstance(record, Opened | Named | Healthy | Overflowed):
            return record
        earliest, latest = self._host.clock.bounds(record.at)
        if latest == earliest == record.at:
            return record
        if isinstance(record, Resumed):
            return Resumed(earliest)
        self._newest = max(self._newest + ORDER_S, latest)
        if isinstance(record, Wrote):
            record = msgspec.structs.replace(record, late_s=record.late_s + self._newest - earliest)
        return msgspec.structs.replace(record, at=self._newest)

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


class LiveOutputCollector:
    """Collects the stdout and stderr of the containers on all nodes of a live cluster."""

    def __init__(self, hosts: Mapping[str, Host], *, is_timed: bool = True) -> None:
        self._hosts, self._is_timed = hosts, is_timed
        self._transcript = ContainerOutputCollector(STARTING_S)
        self._journals: dict[str, _ContainerOutputJournal] = {}
        self._unfollowed: list[ContainerLogGap] = []
        self.open_clients: Callable[[], Iterable[tuple[str, NodeClient]]] = tuple
        """Returns clients to try first, by node. A new connection costs a TLS handshake."""

    async def start(self) -> None:
        """Start collecting container output, by creating a journal file for each node to write it to.

        A node that is down opens its file when it starts.
        """
        for node, host in self._hosts.items():
            try:
                self._journals[node] = _ContainerOutputJournal(
                    host, self._transcript, is_timed=self._is_timed
                )
            except (OSError, HostUnreachable) as error:
                self._unfollowed.append(ContainerLogGap("", f"{node} can have no output journal: {error}"))
        await asyncio.gather(*map(self._flush_output, self._journals))

    def close(self) -> None:
        """Stop collecting container output, and delete the nodes' journal files."""
        while self._journals:
            with suppress(HostUnreachable):  # it does so itself when the connection ends
                self._hosts[self._journals.popitem()[0]].output.close()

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
            with suppress(HostUnreachable):  # the next read reports the gap
                self._hosts[node].output.record_resumption()

    def record_node_killed(self, node: str) -> None:
        """Mark a killed node's container output as complete, provided the node saved all of it beforehand."""
        if (journal := self._journals.get(node)) is not None and journal.is_held:
            journal.is_held = False
            with suppress(HostUnreachable):
                self._hosts[node].output.record_kill()

    def count_own_exits(self) -> int:
        """Return how often programs have exited without being stopped, as far as the journals show."""
        for journal in self._journals.values():
            journal.read()
        return self._transcript.own_exits

    async def read(
        self,
        start: float,
        is_own: Callable[[Named], bool],
        *,
        project: str,
        others: bool,
        with_lines: bool = True,
        after: int = 0,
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
        printed = self._transcript.read(
            start, time.monotonic(), is_included, with_lines=with_lines, after=after
        )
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
        if journal.gap:
            yield ContainerLogGap("", journal.gap)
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
        return self._hosts[node].state() in ("starting", "ready")

    async def _flush_output(self, node: str) -> ContainerLogGap | None:
        """Ask a node to save its containers' pending output.

        Return None on success, and otherwise a ContainerLogGap that explains the failure.
        """
        if (client := dict(self.open_clients()).get(node)) is not None:
            with suppress(NodeUnreachable, NodeError):
                await client.flush_container_output()
                return None
        if not self._is_node_running(node):
            return ContainerLogGap("", f"{node} ended or was frozen before it had read all of it")
        try:
            async with connect_node(self._hosts[node].config, SYNC_S) as client:
                await client.flush_container_output()
        except (NodeUnreachable, NodeError) as error:
            return ContainerLogGap("", f"{node} does not hand over the output of its containers: {error}")
        return None
