"""Runs the clients of a workload, each of which performs one operation at a time.

A first read checks that the system holds no old data. The clients then run during the scenario's timeline.
After all faults have ended, the final reads look for lost writes.
"""

import asyncio
import itertools
import math
import random
from collections.abc import Callable, Collection
from dataclasses import replace

from shoal.databases.catalog import HTTP, SYSTEMS
from shoal.docker.deployment.stores import WorkloadStore
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.tasks import TaskScope
from shoal.runs.faults.record import FaultHistory
from shoal.runs.ready_clients.client import ReadyClient
from shoal.runs.ready_clients.http_store import key_name
from shoal.runs.ready_clients.preparation import take_store
from shoal.runs.workload.checkups import CheckupReader
from shoal.runs.workload.client_commands import (
    ClientStartThrottle,
    ExecPerOperationClient,
    PersistentClientProcess,
)
from shoal.runs.workload.moving import MovingClient, MovingClients
from shoal.runs.workload.operations import NEW_KEY, Client, OperationRunner
from shoal.runs.workload.pace import SLOWED_S, Pace
from shoal.runs.workload.recording import Resumption, WorkloadRecording
from shoal.runs.workload.settling import ROUND_S, FinalReadRunner, IsIntact, Unsettled
from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.workload_models.base import Request
from shoal.scenario.workload_models.causal import CausalModel
from shoal.testbed.interface import StepFailed, Testbed

OPERATIONS_MAX = 200_000
ELEMENTS_MAX = 10_000_000
"""The most values that all reads may return together. Then the clients stop, and the run is undecided."""
OPEN_MAX = 96
"""The most timed-out client programs that may still be running, for all clients of a run together."""
BLOCK, BLOCKS = 1_000_000, 2_000
"""The size and number of the ranges from which a run draws unique values. All fit into 32 signed bits."""
PAUSED = "clients paused while too many commands hung, which can lengthen the times without success"
STAYED = "without `carry`, each client stayed at one replica"
NOTHING_TO_CARRY = "a write was confirmed without a token in the place that `carry` names"


class WorkloadRunner:
    """Runs the clients of one workload, and records their history. ``seed`` decides their operations."""

    def __init__(
        self,
        spec: ScenarioTraffic,
        testbed: Testbed,
        docker: DockerClient,
        faults: FaultHistory,
        tasks: TaskScope,
        seed: str,
    ) -> None:
        self.spec = spec
        self.is_scripted = False
        """Whether a script finishes it, and judges its result."""
        self.pace = Pace(spec.every_s, spec.client_count)
        self._testbed, self._docker, self._faults, self._tasks = testbed, docker, faults, tasks
        self._rng = random.Random(seed)
        self._model = model = spec.create_workload_model(self._rng)
        self._recording = WorkloadRecording(spec, model, spec.name, testbed.now(), testbed.now())
        self._operations = OperationRunner(
            self._recording, testbed.now, self._pause_between_statements if spec.pause else None
        )
        self._checkups = CheckupReader(self._recording, faults, testbed.now)
        self._clients: dict[str, Client] = {}
        self._moving: MovingClients | None = None
        if isinstance(model, CausalModel) and spec.carry is not None:
            self._moving = MovingClients(model, spec.source_containers, self._create_ready_client, self._rng)
        self.store: WorkloadStore | None = None
        """What was prepared for its ready clients."""
        self.on_store: Callable[[WorkloadStore], None] = lambda _: None
        self._starts = {container: ClientStartThrottle(testbed) for container in spec.source_containers}
        self._is_stopping, self._has_stopped, self._is_over = (
            asyncio.Event(),
            asyncio.Event(),
            asyncio.Event(),
        )

    @property
    def recording_so_far(self) -> WorkloadRecording:
        """The operations and notes that the workload has recorded so far."""
        return self._recording

    @property
    def is_finished(self) -> bool:
        """Whether the workload has stopped and completed its final reads."""
        return self._is_over.is_set()

    @property
    def is_stopping(self) -> bool:
        """Whether the clients have been told to stop."""
        return self._is_stopping.is_set()

    @property
    def is_in_checkup(self) -> bool:
        """Whether a client is busy with a read after a recovery."""
        return self._checkups.in_flight > 0

    def has_primary_missed_write(self) -> bool:
        """Return whether a checkup of a ready client has lacked a confirmed write, although it cannot lag."""
        reads_primary = bool(self.spec.system) and SYSTEMS[self.spec.system].has_one_writer
        return reads_primary and self._checkups.has_missed_write

    def make_name_unique(self, others: Collection[WorkloadRunner]) -> None:
        """Append a number to this workload's name if any of the workloads ``others`` has the same name."""
        if twins := sum(other.spec.name == self.spec.name for other in others):
            self._recording.name = f"{self.spec.name} ({twins + 1})"

    async def run_clients(
        self, all_clients: Callable[[], int], confirmed: Callable[[float, str], None] = lambda *_: None
    ) -> None:
        """Run the workload's clients until ``stop_and_do_final_reads`` is called.

        The callback ``all_clients`` returns the number of clients in all workloads of the run. The callback
        ``confirmed`` is called after each successful write, with its start time and its client's container.
        """
        try:
            try:
                if self.spec.system:
                    self.store = await take_store(self.spec, self._testbed, self._docker)
                    self.on_store(self.store)
                self._note_conditions()
                if self._model.begins_empty and self.spec.system != HTTP:  # whose keys are random
                    await self._check_initially_empty()
                containers = [
                    name
                    for _ in range(self.spec.clients_per_container + (self.spec.readers or 0))
                    for name in self.spec.source_containers
                ]
                await asyncio.gather(
                    *(self._run_client(*pair, all_clients, confirmed) for pair in enumerate(containers))
                )
            except StepFailed as error:
                self._recording.stopped = str(error)
            finally:
                self._recording.ended = self._testbed.now()
                self._has_stopped.set()
            for client in self._clients.values():  # its server may have restarted since its last call
                client.program.discard_process()
            await self._is_over.wait()
        finally:
            for client in self._clients.values():
                client.program.close()

    async def stop_and_do_final_reads(
        self, unsettled: Unsettled, say: Callable[[str], None], is_intact: IsIntact | None = None
    ) -> None:
        """Stop the clients, and do the final reads.

        If the workload has a `recovery` time limit, first wait for a write to succeed after the last fault.
        """
        if self.spec.recovery is not None:
            self._recording.resumption = await self._wait_for_writes_to_resume(self.spec.recovery)
        self._is_stopping.set()
        await self._has_stopped.wait()
        if self._model.read and self._model.latest is not None and not self._recording.cannot_be_judged:
            readers = [self._get_or_create_client(name, name) for name in self.spec.source_containers]
            settling = FinalReadRunner(
                self._recording, self._operations, readers, self._testbed, self._docker
            )
            self._recording.ending = await settling.read_final_state(unsettled, say, is_intact)
        self._is_over.set()

    async def try_write(self, container: str) -> OperationResult:
        """Attempt one write from a container, to see whether the system accepts writes again.

        This is for use after the final reads. The write is not recorded in the history.
        """
        keys = self._model.keys_for_final_reads(self._recording.operations)
        request = (
            self._model.write(keys[0]) if self._model.read else self._model.choose_next_operation(container)
        )
        client = Client(container, container, self._create_command_executor(container))
        try:
            return await OperationRunner(
                replace(self._recording, operations=[]), self._testbed.now
            ).send_and_record(client, request)
        finally:
            client.program.close()

    # -- the clients ------------------------------------------------------------------------------

    def _note_conditions(self) -> None:
        if self.store is not None and self.spec.system == HTTP:
            self._recording.notes[f"the store knows key 1 as {key_name(self.store.name, 1)}, and so on"] = (
                None
            )
        if self._model.has_moving_clients and self.spec.carry is None:
            self._recording.notes[STAYED] = None

    def _get_or_create_client(self, name: str, container: str) -> Client:
        if name not in self._clients:
            self._clients[name] = Client(name, container, self._create_command_executor(container))
        return self._clients[name]

    def _create_command_executor(
        self, container: str
    ) -> ExecPerOperationClient | PersistentClientProcess | ReadyClient:
        if self.store is not None:
            return self._create_ready_client(container)
        if self.spec.client_spec is None:
            return ExecPerOperationClient(container, self._docker, self._tasks)
        return PersistentClientProcess(
            container, self.spec.client_spec, self._docker, self._testbed, self._starts[container]
        )

    def _create_ready_client(self, container: str) -> ReadyClient:
        assert self.store is not None, "run_clients has taken it"
        return ReadyClient(self.store, container, self._testbed, self._docker, self._stop_clients)

    def _stop_clients(self, reason: str) -> None:
        """Keep the workload from passing. Its history stays valid, so the final reads still follow."""
        self._recording.stopped = self._recording.stopped or reason

    async def _pause_between_statements(self) -> None:
        if not self._is_stopping.is_set():
            await self._testbed.sleep_until(
                self._testbed.now() + self._rng.uniform(0.0, self.spec.pause or 0.0)
            )

    async def _run_client(
        self,
        number: int,
        container: str,
        all_clients: Callable[[], int],
        confirmed: Callable[[float, str], None],
    ) -> None:
        spec = self.spec
        place = number // len(spec.source_containers) + 1
        name = f"{container}/{place}" if spec.clients_per_container > 1 or spec.readers else container
        moving = MovingClient(container, self._moving) if self._moving else None
        client = moving.client if moving else self._get_or_create_client(name, container)
        self._clients[client.name] = client
        at, unknown_in_a_row = self.pace.first_time(number, self._testbed.now()), 0
        if spec.system and place <= spec.clients_per_container:
            at = self._testbed.now()  # such short operations overlap only if they begin together
        while await self._wait_until_next_operation(at):
            at = self.pace.next_time(at, self._testbed.now())
            if (
                hanging := client.program.count_abandoned_processes()
            ) and hanging >= OPEN_MAX // all_clients():
                self._recording.notes[PAUSED] = None
                at = max(at, self._testbed.now() + ROUND_S / 10)
            elif client.container in self.pace.slowed and self._testbed.now() % SLOWED_S > ROUND_S:
                at = max(at, self._testbed.now() + ROUND_S / 2)
            elif place > spec.clients_per_container:
                if (
                    read := moving.choose_request(may_write=False)
                    if moving
                    else self._model.choose_next_read()
                ):
                    client = self._move(client, moving, await self._operations.send_and_record(client, read))
            else:
                request = moving.choose_request() if moving else self._model.choose_next_operation(name)
                operation = await self._operations.send_and_record(client, request)
                unknown_in_a_row = unknown_in_a_row + 1 if operation.outcome == "unknown" else 0
                if spec.recovery is None:  # a client that backs off could miss that limit
                    at = self.pace.after_unknown_outcomes(unknown_in_a_row, at, self._testbed.now())
                if (operation.kind, operation.outcome) == ("write", "ok"):
                    # A fault that waits for a write must not cut a checkup short, so it gets the next write.
                    if await self._checkups.read_if_due(client):
                        at = self._testbed.now()
                    elif not self._checkups.in_flight:
                        confirmed(operation.began, client.container)
                client = self._move(client, moving, operation)
        # Faults can keep a waiting client from being served until the very end.
        deadline = self._testbed.now() + spec.settle_s
        while moving and moving.is_waiting and self._testbed.now() < deadline:
            await self._testbed.sleep_until(self._testbed.now() + ROUND_S)
            read = moving.choose_request()
            client = self._move(client, moving, await self._operations.send_and_record(client, read))

    def _move(self, client: Client, moving: MovingClient | None, operation: OperationResult) -> Client:
        """Return the client that makes the operation after this one."""
        if moving is None:
            return client
        if (operation.kind, operation.outcome) == ("write", "ok") and not moving.has_token:
            self._recording.notes[NOTHING_TO_CARRY] = None
        del self._clients[client.name]
        client = moving.move_after(operation)
        self._clients[client.name] = client
        return client

    async def _check_initially_empty(self) -> None:
        """Read the system before the first write, and stop the workload if it holds data of an earlier run.

        Old data could hide a lost write, or look like a wrong result. If the read fails, a set or queue
        workload uses a random range of values, to recognize its own data. A counter workload retries the
        read.
        """
        operations, model = self._operations, self._model
        for container in itertools.cycle(self.spec.source_containers):
            for key in range(1, model.key_count + 1) or (None,):
                read = await operations.send_and_record(
                    self._get_or_create_client(container, container), Request(model.read, key=key), "first"
                )
                if read.outcome != "ok" or read.result:
                    break
            if self.spec.system and (read.result or self._recording.stopped):
                return  # its store is new, so a value in it is a finding
            if read.outcome == "ok":
                if read.result:
                    operations.stop_because_of_preexisting_data(
                        f"the {self.spec.model} is not empty before the first write: {NEW_KEY}"
                    )
                return
            if model.has_own_values:
                # Not from the seed: the earlier run may have had the same.
                rng = random.SystemRandom() if self._testbed.world == "live" else self._rng
                start = BLOCK * rng.randint(1, BLOCKS)
                operations.own_values, model.values = range(start, start + BLOCK), itertools.count(start + 1)
                return
            if not await self._wait_until_next_operation(self._testbed.now() + ROUND_S / 2):
                operations.stop_because_of_preexisting_data(
                    f'no read showed that the {self.spec.model} begins at 0, "{read.said}": '
                    "create it in `setup`"
                )
                return

    async def _wait_until_next_operation(self, at: float) -> bool:
        """Sleep until time ``at``, when a client's next operation is due.

        Return False if clients must stop.
        """
        while not self._is_stopping.is_set() and (now := self._testbed.now()) < at:
            await self._testbed.sleep_until(min(at, now + ROUND_S))
            if at <= now + ROUND_S:
                break
        if len(self._recording.operations) >= OPERATIONS_MAX or self._operations.elements >= ELEMENTS_MAX:
            self._recording.stopped = self._recording.stopped or (
                f"the clients stopped at {self._testbed.now():.1f} s, at the limit of {OPERATIONS_MAX:,} "
                f"operations or {ELEMENTS_MAX:,} values read: make every longer, or reads smaller"
            )
        return not (self._is_stopping.is_set() or self._recording.stopped)

    async def _wait_for_writes_to_resume(self, limit_s: float) -> Resumption:
        """Wait for a successful write, at most until ``limit_s`` after the last fault."""
        recording, faults = self._recording, self._faults.faults.values()
        ends = [
            fault.began if fault.ended is None else fault.ended for fault in faults if fault.why != "refusal"
        ]
        if (since := max(ends, default=-math.inf)) < recording.began:
            return Resumption("no fault", since, limit_s)
        while True:
            writes = [
                operation
                for operation in recording.operations
                if operation.kind == "write" and operation.began >= since
            ]
            first = min((write.ended for write in writes if write.outcome == "ok"), default=math.inf)
            if first <= since + limit_s:
                recording.notes[f"writes succeeded again {first - since:.1f} s after the last fault"] = None
                return Resumption("resumed", since, limit_s)
            if recording.stopped or self._testbed.now() >= since + limit_s:
                break
            await self._testbed.sleep_until(min(since + limit_s, self._testbed.now() + ROUND_S))
        if recording.stopped or not any(write.began < since + limit_s for write in writes):
            return Resumption("not tried", since, limit_s)
        return Resumption("not resumed", since, limit_s)
