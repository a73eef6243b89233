"""Runs the clients of a workload, each of which performs one operation at a time.

A first read checks that the system holds no old data. The clients then run during the scenario's timeline.
After all faults have ended, the final reads look for lost writes.
"""

import asyncio
import itertools
import random
from collections.abc import Callable, Collection
from dataclasses import dataclass, replace
from functools import partial

from shoal.databases.catalog import HTTP, SYSTEMS
from shoal.docker.deployment.stores import WorkloadStore
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.tasks import TaskScope
from shoal.runs.faults.record import FaultHistory
from shoal.runs.ready_clients.http_store import key_name
from shoal.runs.ready_clients.preparation import take_store
from shoal.runs.workload.checkups import CheckupReader
from shoal.runs.workload.client import Client, ClientFactory
from shoal.runs.workload.moving import MovingClient, MovingClients
from shoal.runs.workload.operations import NEW_KEY, OperationRunner
from shoal.runs.workload.overhead import record_overhead
from shoal.runs.workload.pace import SLOWED_S, Pace
from shoal.runs.workload.recording import WorkloadRecording
from shoal.runs.workload.resumption import wait_for_writes_to_resume
from shoal.runs.workload.schedule import Schedule
from shoal.runs.workload.settling import ROUND_S, FinalReadRunner, IsIntact, Unsettled, is_container_down
from shoal.runs.workload.warm_up import WarmUp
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


@dataclass(slots=True)
class _Seat:
    """One of a workload's `clients` or `readers`. If they move, one client after another takes it."""

    client: Client
    moving: MovingClient | None
    may_write: bool
    all_clients: Callable[[], int]
    confirmed: Callable[[float, str], None]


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
        self._testbed, self._docker, self._faults = testbed, docker, faults
        self._rng = random.Random(seed)
        self._model = model = spec.create_workload_model(self._rng)
        self._recording = WorkloadRecording(spec, model, spec.name, testbed.now(), testbed.now())
        self._operations = OperationRunner(
            self._recording, testbed.now, self._pause_between_statements if spec.pause else None
        )
        self._warm_up = WarmUp(max(1, spec.client_count))
        self._checkups = CheckupReader(self._recording, faults, testbed.now)
        self._clients: dict[str, Client] = {}
        self._moving: MovingClients | None = None
        if isinstance(model, CausalModel) and spec.carry is not None:
            self._moving = MovingClients(model, spec.routes, self._rng)
        self._factory = ClientFactory(spec, testbed, docker, tasks, self._stop_clients)
        self._schedule: Schedule | None = None
        if spec.rate is not None:
            self._schedule = Schedule(spec.every_s, spec.timeout_s, testbed.now, self._recording.unsent)
        self._tries = itertools.count()
        self.on_store: Callable[[WorkloadStore], None] = lambda _: None
        self._is_stopping, self._has_stopped, self._is_over = (
            asyncio.Event(),
            asyncio.Event(),
            asyncio.Event(),
        )

    @property
    def store(self) -> WorkloadStore | None:
        """What was prepared for its ready clients."""
        return self._factory.store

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
        ``confirmed`` is called after each successful write, with its start time and its route.
        """
        try:
            try:
                if self.spec.system:
                    self._factory.store = await take_store(self.spec, self._testbed, self._docker)
                    self.on_store(self._factory.store)
                self._note_conditions()
                if self._model.begins_empty and self.spec.system != HTTP:  # whose keys are random
                    await self._check_initially_empty()
                containers = [
                    name
                    for _ in range(self.spec.clients_per_container + (self.spec.readers or 0))
                    for name in self.spec.source_containers
                ]
                runs = [self._run_client(*pair, all_clients, confirmed) for pair in enumerate(containers)]
                if self._schedule is not None:
                    runs.append(self._schedule.run(self._wait_until_next_operation))
                await asyncio.gather(*runs)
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
                client.close()

    async def stop_and_do_final_reads(
        self, unsettled: Unsettled, say: Callable[[str], None], is_intact: IsIntact | None = None
    ) -> None:
        """Stop the clients, and do the final reads.

        If the workload has a `recovery` time limit, first wait for a write to succeed after the last fault.
        """
        if self.spec.recovery is not None:
            self._recording.resumption = await wait_for_writes_to_resume(
                self._recording, self._faults, self._testbed, self.spec.recovery
            )
        self._is_stopping.set()
        await self._has_stopped.wait()
        if self._model.read and self._model.latest is not None and not self._recording.cannot_be_judged:
            readers = await self._final_readers()
            settling = FinalReadRunner(
                self._recording, self._operations, readers, self._testbed, self._docker
            )
            self._recording.ending = await settling.read_final_state(unsettled, say, is_intact)
        await record_overhead(self._recording, self._docker, self._testbed)
        self._is_over.set()

    async def try_write(self, container: str) -> OperationResult:
        """Attempt one write from a container, to see whether the system accepts writes again.

        This is for use after the final reads. The write is not recorded in the history.
        """
        keys = self._model.keys_for_final_reads(self._recording.operations)
        request = (
            self._model.write(keys[0]) if self._model.read else self._model.choose_next_operation(container)
        )
        client = self._factory.create(container, container, next(self._tries))
        try:
            return await OperationRunner(
                replace(self._recording, operations=[]), self._testbed.now
            ).send_and_record(client, request)
        finally:
            client.close()

    # -- the clients ------------------------------------------------------------------------------

    def _note_conditions(self) -> None:
        if self.store is not None and self.spec.system == HTTP:
            self._recording.notes[f"the store knows key 1 as {key_name(self.store.name, 1)}, and so on"] = (
                None
            )
        if self._model.has_moving_clients and self.spec.carry is None and not self.spec.fails_over:
            self._recording.notes[STAYED] = None

    def _get_or_create_client(self, name: str, container: str, number: int = 0) -> Client:
        if name not in self._clients:
            self._clients[name] = self._factory.create(name, container, number)
        return self._clients[name]

    async def _final_readers(self) -> list[Client]:
        """Return a client for each route, named after it. It never fails over, so replicas can differ."""
        spec = self.spec
        if not spec.fails_over:
            return [self._get_or_create_client(name, name) for name in spec.routes]
        running = [name for name in spec.source_containers if not await is_container_down(name, self._docker)]
        container = (running or spec.source_containers)[0]
        readers = [self._factory.create_on_route(name, name, container) for name in spec.routes]
        self._clients |= {f"the reader at {reader.name}": reader for reader in readers}
        return readers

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
        spec, moving = self.spec, None
        place = number // len(spec.source_containers) + 1
        if self._moving:
            create = partial(self._factory.create_on_route, container=container)
            moving = MovingClient(spec.routes[number % len(spec.routes)], self._moving, create)
            client = self._clients[moving.client.name] = moving.client
        else:
            is_numbered = spec.clients_per_container > 1 or spec.readers or spec.fails_over
            name = f"{container}/{place}" if is_numbered else container
            client = self._get_or_create_client(name, container, number)
        seat = _Seat(client, moving, place <= spec.clients_per_container, all_clients, confirmed)
        await self._warm_up.prepare(client, may_write=seat.may_write, may_move=moving is None)
        if self._schedule is None:
            await self._follow_pace(seat, number)
        else:
            await self._follow_schedule(seat, self._schedule)
        # Faults can keep a waiting client from being served until the very end.
        deadline = self._testbed.now() + spec.settle_s
        while moving and moving.is_waiting and self._testbed.now() < deadline:
            await self._testbed.sleep_until(self._testbed.now() + ROUND_S)
            self._move(seat, await self._operations.send_and_record(seat.client, moving.choose_request()))

    async def _follow_pace(self, seat: _Seat, number: int) -> None:
        """Make each operation some time after the client's last one."""
        at, unknown_in_a_row = self.pace.first_time(number, self._testbed.now()), 0
        if self.spec.system and seat.may_write:
            at = self._testbed.now()  # such short operations overlap only if they begin together
        while await self._wait_until_next_operation(at):
            at = self.pace.next_time(at, self._testbed.now())
            if self._must_pause(seat):
                at = max(at, self._testbed.now() + ROUND_S / 10)
            elif seat.client.route in self.pace.slowed and self._testbed.now() % SLOWED_S > ROUND_S:
                seat.client.fail_over()
                at = max(at, self._testbed.now() + ROUND_S / 2)
            elif request := self._choose_request(seat):
                operation = await self._operations.send_and_record(seat.client, request)
                unknown_in_a_row = unknown_in_a_row + 1 if operation.outcome == "unknown" else 0
                if seat.may_write and self.spec.recovery is None:  # backing off could miss that limit
                    at = self.pace.after_unknown_outcomes(unknown_in_a_row, at, self._testbed.now())
                if (operation.kind, operation.outcome) == ("write", "ok"):
                    # A fault that waits for a write must not cut a checkup short, so it gets the next write.
                    if await self._checkups.read_if_due(seat.client):
                        at = self._testbed.now()
                    elif not self._checkups.in_flight:
                        seat.confirmed(operation.began, operation.route)
                self._move(seat, operation)

    async def _follow_schedule(self, seat: _Seat, schedule: Schedule) -> None:
        """Make the oldest operation that is due, whenever the client is free. Checkups would delay them."""
        while turn := await schedule.take():
            operation = None
            if not self._must_pause(seat) and (request := self._choose_request(seat)):
                operation = await self._operations.send_and_record(seat.client, request, turn=turn)
                if (operation.kind, operation.outcome) == ("write", "ok"):
                    seat.confirmed(operation.began, operation.route)
                self._move(seat, operation)
            if operation is None or operation.is_standby:
                schedule.put_back(turn)
                await self._testbed.sleep_until(self._testbed.now() + ROUND_S / 2)
            else:
                schedule.finish()

    def _must_pause(self, seat: _Seat) -> bool:
        """Return whether so many of a client's commands hang that it must not start another."""
        hanging = seat.client.count_abandoned_processes()
        if hanging and hanging >= OPEN_MAX // seat.all_clients():
            self._recording.notes[PAUSED] = None
            return True
        return False

    def _choose_request(self, seat: _Seat) -> Request | None:
        if seat.moving:
            return seat.moving.choose_request(may_write=seat.may_write)
        if seat.may_write:
            return self._model.choose_next_operation(seat.client.name)
        return self._model.choose_next_read()

    def _move(self, seat: _Seat, operation: OperationResult) -> None:
        """Let a moving client decide who makes the operation after this one, and where."""
        if (moving := seat.moving) is None:
            return
        if (operation.kind, operation.outcome) == ("write", "ok") and not moving.has_token:
            self._recording.notes[NOTHING_TO_CARRY] = None
        del self._clients[seat.client.name]
        seat.client = moving.move_after(operation)
        self._clients[seat.client.name] = seat.client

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
        count, advice = len(self._recording.operations), "make every longer, or reads smaller"
        if self._schedule is not None:
            count += len(self._recording.unsent) + self._schedule.waiting
            advice = "lower the rate, or make reads smaller"
        if count >= OPERATIONS_MAX or self._operations.elements >= ELEMENTS_MAX:
            self._recording.stopped = self._recording.stopped or (
                f"the clients stopped at {self._testbed.now():.1f} s, at the limit of {OPERATIONS_MAX:,} "
                f"operations or {ELEMENTS_MAX:,} values read: {advice}"
            )
        return not (self._is_stopping.is_set() or self._recording.stopped)
