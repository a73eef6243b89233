"""Does the final reads of a workload, and tells lagging replicas from replicas that have lost writes.

The reads are repeated until they have made no progress for the recovery time (`settle`). If some replicas
still lack writes, a few new values, called markers, are written and read back to see whether replication
works. Markers come last, so they affect neither a passing run nor the count of lost writes.
"""

import asyncio
import math
from collections import Counter
from collections.abc import Awaitable, Callable, Hashable, Sequence
from http import HTTPStatus

from msgspec.structs import replace

from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.tracker import DockerClient
from shoal.judge.by_model.replicas import ReplicaReadComparison, could_falsely_appear_caught_up
from shoal.judge.by_model.table import JUDGES
from shoal.judge.by_model.terms import FinalState
from shoal.judge.history import Phase
from shoal.runs.workload.client import Client
from shoal.runs.workload.operations import OperationRunner
from shoal.runs.workload.recording import WorkloadRecording
from shoal.scenario.workload_models.base import Request
from shoal.testbed.interface import Testbed

ROUND_S = 0.5
"""The first pause between two rounds of final reads. It grows while they show no progress."""
MARKERS = 3
"""How many marker writes go through each container. A replica that drops writes can drop a marker."""

type Unsettled = Callable[[], Awaitable[str]]
"""Returns why the system is not in its final state yet, or ""."""
type IsIntact = Callable[[float], Awaitable[bool]]
"""Returns whether all servers have run, and no fault was in force, from this time on."""


class FinalReadRunner:
    """Does the final reads of a workload after its clients have stopped, with one reader on each route."""

    def __init__(
        self,
        recording: WorkloadRecording,
        operations: OperationRunner,
        clients: Sequence[Client],
        testbed: Testbed,
        docker: DockerClient,
    ) -> None:
        self._recording, self._operations, self._clients = recording, operations, clients
        self._testbed, self._docker = testbed, docker
        self._model, self._judge = recording.model, JUDGES[recording.spec.model]
        self._settle_s = recording.spec.settle_s
        self._keys = self._model.keys_for_final_reads(recording.operations)
        self._history = [operation.to_judge_operation() for operation in recording.operations]

    async def read_final_state(
        self, unsettled: Unsettled, say: Callable[[str], None], is_intact: IsIntact | None
    ) -> FinalState | None:
        """Do the final reads, and return the system's final state; None if the history cannot be judged."""
        final, ending = await self._repeat_final_reads(unsettled, say)
        if is_intact is not None and len(final.group_replicas_by_state()) > 1:
            ending = replace(ending, is_intact=await is_intact(self._testbed.now() - self._settle_s))
        if self._needs_replication_markers(final, ending):
            say(f"the replicas still differ: they have {self._settle_s:g} s to show a marker")
            if await self._write_replication_markers(final):
                await self._read_until_replicas_catch_up(final)
        return None if self._recording.cannot_be_judged else ending

    async def _repeat_final_reads(
        self, unsettled: Unsettled, say: Callable[[str], None]
    ) -> tuple[ReplicaReadComparison, FinalState]:
        """Repeat the final reads until no confirmed write is missing, and return the last round's results.

        Give up once the reads have made no progress for the workload's recovery time (`settle`).
        """
        deadline, fewest, has_said = self._testbed.now() + self._settle_s, (math.inf, math.inf), False
        while True:
            if len(self._keys) > 1:  # only the last round is judged, and each can have thousands of reads
                del self._recording.operations[len(self._history) :]
            began, reason = self._testbed.now(), await unsettled()
            final = await self._read_from_all_containers(self._clients, "final")
            down = [name for name in final.unanswered if await self._is_route_down(name)]
            ending = FinalState(
                settle_s=self._settle_s, down=tuple(down), unsettled=reason or await unsettled()
            )
            is_whole = bool(final.answers) and down == final.unanswered and not ending.unsettled
            now, lacking = self._testbed.now(), sum(missing.number for missing in final.missing.values())
            if is_whole and (distance := (lacking, final.count_differences())) < fewest:
                deadline, fewest = now + self._settle_s, distance
            is_settled = is_whole and not lacking and len(final.group_replicas_by_state()) == 1
            if is_settled or began >= deadline or self._recording.cannot_be_judged:
                return final, ending
            if is_whole and lacking and not has_said:
                say(f"the final reads lack writes: they have {self._settle_s:g} s to catch up (`settle`)")
                has_said = True
            await self._wait_for_next_round(deadline)

    async def _wait_for_next_round(self, deadline: float) -> None:
        now = self._testbed.now()
        without_progress_s = now - (deadline - self._settle_s)
        await self._testbed.sleep_until(max(now + ROUND_S, min(deadline, now + without_progress_s / 4)))

    def _needs_replication_markers(self, final: ReplicaReadComparison, ending: FinalState) -> bool:
        """Return whether to write extra values (markers) to find out why some replicas lack writes.

        A replica that shows the new markers, but not the older writes, has lost data and is not just lagging.
        """
        if self._recording.spec.may_differ or self._recording.cannot_be_judged or ending.unsettled:
            return False
        if self._judge.shows_markers is None or not final.answers:
            return False
        if self._model.write_replaces and len(self._keys) == 1:  # a marker would overwrite the difference
            return False
        everywhere = final.writes_missing_from_all_replicas().number
        if everywhere and not final.unanswered:  # writes are lost, so the workload has failed already
            return False
        return any(missing.number > everywhere for missing in final.missing.values())

    async def _write_replication_markers(self, final: ReplicaReadComparison) -> bool:
        """Write new values (markers) through every container, to test whether replication still works.

        Return False if too few of these writes were confirmed. One container would not be enough, because a
        replica can show its own writes at once, but receive the writes of other replicas late.
        """
        writers = [client for client in self._clients if client.name in final.answers]
        # A register keeps only the last marker, which must come from the replica that is furthest ahead.
        writers.sort(key=lambda client: (-final.missing[client.name].number, client.name))
        written_by = Counter[str]()
        key, deadline = self._key_for_replication_markers(final), self._testbed.now() + self._settle_s
        while True:
            confirming = []
            for client in writers:
                if confirmed := await self._write_replication_markers_via_client(client, key):
                    confirming.append(client)
                    written_by[client.name] += confirmed
            # Additions to a counter are all alike, so only their number tells markers from late additions.
            is_enough = bool(written_by) and (
                self._model.has_own_values
                or not any(
                    could_falsely_appear_caught_up(missing.number, name, written_by)
                    for name, missing in final.missing.items()
                )
            )
            if is_enough or self._testbed.now() >= deadline:
                return is_enough
            if confirming:
                writers = confirming
            else:
                await self._testbed.sleep_until(self._testbed.now() + ROUND_S)

    async def _write_replication_markers_via_client(self, client: Client, key: Hashable) -> int:
        """Write a few replication probes (markers) through one client, stopping at the first failure.

        Return how many of these writes were confirmed.
        """
        for confirmed in range(MARKERS):
            if (
                await self._operations.send_and_record(client, self._model.write(key), "marker")
            ).outcome != "ok":
                return confirmed
        return MARKERS

    def _key_for_replication_markers(self, final: ReplicaReadComparison) -> Hashable:
        """Choose the key for the replication probes (markers): the key with the fewest missing writes."""
        if len(self._keys) == 1:
            return self._keys[0]
        answers = final.answers.values()
        return min(
            self._keys,
            key=lambda key: sum(final.writes_missing_from_read(reads[key]).number for reads in answers),
        )

    async def _read_until_replicas_catch_up(self, final: ReplicaReadComparison) -> None:
        """After the replication probes (markers) are written, read until all replicas show all writes.

        Give up once no replica has made progress for the workload's recovery time (`settle`).
        """
        readers = [client for client in self._clients if client.name in final.answers]
        earlier, deadline = len(self._recording.operations), self._testbed.now() + self._settle_s
        fewest: dict[str, int] = {}
        while not self._recording.cannot_be_judged:
            del self._recording.operations[earlier:]
            began = self._testbed.now()
            later = await self._read_from_all_containers(readers, "marker")
            for name, missing in later.missing.items():
                if missing.number < fewest.get(name, math.inf):
                    deadline, fewest[name] = self._testbed.now() + self._settle_s, missing.number
            lacking = sum(missing.number for missing in later.missing.values())
            if began >= deadline or not (lacking or later.unanswered):
                return
            await self._wait_for_next_round(deadline)

    async def _read_from_all_containers(
        self, clients: Sequence[Client], phase: Phase
    ) -> ReplicaReadComparison:
        await asyncio.gather(*(self._read_all_keys(client, phase) for client in clients))
        newer = [
            operation.to_judge_operation() for operation in self._recording.operations[len(self._history) :]
        ]
        return ReplicaReadComparison(self._judge, [*self._history, *newer], phase)

    async def _read_all_keys(self, client: Client, phase: Phase) -> None:
        """Read each of the workload's keys through one client, and stop at a key that cannot be read.

        A queue is drained by repeated dequeues: at most as many as there are operations in the history.
        """
        for number, key in enumerate(self._keys):
            request = Request(self._model.read, key=key)
            reads_max = len(self._recording.operations) if self._model.read_takes else 1
            for _ in range(reads_max):
                read = await self._operations.send_and_record(client, request, phase)
                if read.result is None:
                    break
            if read.outcome != "ok" and number > 0:  # one failure is not to spoil the reads of many keys
                read = await self._operations.send_and_record(client, request, phase)
            if read.outcome != "ok":
                return

    async def _is_route_down(self, name: str) -> bool:
        if self._recording.spec.fails_over and name not in self._docker.containers:
            return False  # an alias or an address, of which Shoal cannot tell
        return await is_container_down(name, self._docker)


async def is_container_down(name: str, docker: DockerClient) -> bool:
    """Return whether a container is known to be removed, to have exited, or to have lost its host."""
    if name not in docker.containers or docker.was_container_host_killed(name):
        return True
    try:
        return not (await docker.inspect(name)).state.running
    except EngineApiError as error:
        return error.status == HTTPStatus.NOT_FOUND
