"""Runs real workloads and drivers against a scripted server, on virtual time."""

import asyncio
import contextlib
import math
import os
import socket
import threading
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any, NamedTuple
from unittest import mock

from shoal.databases.credentials import Login
from shoal.docker.api.containers import Container, State
from shoal.docker.deployment.stores import WorkloadStore
from shoal.judge import Outcome
from shoal.runs.checks.workload_history import judge_workload
from shoal.runs.ready_clients.client import ReadyClient
from shoal.runs.workload.clients import WorkloadRunner
from shoal.scenario.results.workload_result import WorkloadResult
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.values import Seconds
from shoal.scenario.workload_models.base import TRANSACTION, Request
from tests.tools.known_truth.replies import binary_servers, sql_servers, text_servers
from tests.tools.known_truth.replies.cases import WRONG_VALUES, Case
from tests.tools.known_truth.replies.store import Connection, Store

SERVERS: dict[str, type[Connection]] = {
    "consul": text_servers.Consul,
    "etcd": text_servers.Etcd,
    "mongodb": binary_servers.Mongodb,
    "mysql": sql_servers.Mysql,
    "nats": text_servers.Nats,
    "postgres": sql_servers.Postgres,
    "redis": text_servers.Redis,
    "zookeeper": binary_servers.Zookeeper,
}
LATER_OPERATIONS = 6
"""How many operations follow the first mistake, or the warm-up if that mistake is not one of the run."""
OPERATIONS_MAX = 200
SENTENCE_MAX = 600
CONVERSATIONS = {
    "cas-register": (Request("write", 10, 1), Request("cas", (10, 20), 1), Request("read", key=1)),
    "set": (Request("add", 10), Request("add", 20), Request("read")),
    "list-append": (Request(TRANSACTION, (("append", 1, 10), ("r", 1, None))), Request("read", key=1)),
}


class World:
    """Stands in for the testbed, the Docker client and the faults of a run with one container."""

    world = "simulated"

    def __init__(self, case: Case, **options: Any) -> None:
        self.case, self.store, self._clock = case, Store(case, self._place), 0.0
        self.spec = ScenarioTraffic(
            source=("db",),
            system=case.system,
            model=case.model,
            clients=2 if case.model == "list-append" else 1,
            reads=0.5,
            every=Seconds(0.1),
            timeout=Seconds(60),  # real seconds, which only a stalled machine needs
            settle=Seconds(4),
            **options,
        )
        self.containers = {"db": SimpleNamespace(node="node-1")}
        self.unused_stores = [WorkloadStore(self.spec.for_deployment(), "store", {"db": Login("shop")})]
        self.faults: dict[int, object] = {}
        stand_in: Any = self
        self.workload = WorkloadRunner(self.spec, stand_in, stand_in, stand_in, stand_in, str(case.seed))
        self._has_done_enough, self._last_operation = asyncio.Event(), OPERATIONS_MAX

    def now(self) -> float:
        self._clock += 0.001
        return self._clock

    async def sleep_until(self, moment: float) -> None:
        self._clock = max(self._clock, moment)
        if self._is_enough():
            self._has_done_enough.set()
        await asyncio.sleep(0)

    def connect_tunnel(self, _node: str, _container: str, tunnel: socket.socket, *_address: object) -> None:
        near, far = socket.socketpair()
        with near:
            try:
                os.dup2(near.fileno(), tunnel.fileno(), inheritable=False)
            except OSError:  # the session has closed the tunnel while a thread of its driver was opening it
                far.close()
                raise
        threading.Thread(target=SERVERS[self.case.system](self.store, far).serve, daemon=True).start()

    def was_container_host_killed(self, _name: str) -> bool:
        return False

    async def inspect(self, _name: str) -> Container:
        return Container(state=State(running=True))

    def count_ended_faults(self) -> int:
        return int(self.case.place == "checkup" and hasattr(self, "workload") and self._is_warm())

    def _is_warm(self) -> bool:
        """Return whether each kind of operation has succeeded, as a pass requires."""
        recording = self.workload.recording_so_far
        done = [call for call in recording.operations if (call.phase, call.outcome) == ("run", "ok")]
        if self.case.model == "list-append":
            return len(done) > 2 and any(call.kind == "write" for call in done)
        return {call.function for call in done} >= recording.model.functions.keys()

    def _place(self) -> str:
        if not (operations := self.workload.recording_so_far.operations):
            return ""
        last = operations[-1]
        if last.phase != "run":
            return last.phase
        if self.workload.is_in_checkup:
            return "checkup"
        if not self._is_warm():
            return ""
        if self.case.place == "aborted":
            return "aborted"
        return "cas" if last.function == self.case.place == "cas" else "run"

    def _is_enough(self) -> bool:
        count, case = len(self.workload.recording_so_far.operations), self.case
        is_due = self.store.spoiled or case.place == "final" or not case.reply
        if is_due and (self._is_warm() or (self.store.spoiled and case.reply in WRONG_VALUES)):
            self._last_operation = min(self._last_operation, count + LATER_OPERATIONS)
        return count >= self._last_operation

    async def play(self) -> WorkloadResult:
        """Run the workload until its store has had the chance to show its mistake, and judge it."""
        running = asyncio.ensure_future(self.workload.run_clients(lambda: self.spec.client_count))
        while not (
            self._has_done_enough.is_set() or self.workload.recording_so_far.stopped or running.done()
        ):
            with contextlib.suppress(TimeoutError):  # clients that have stopped do not sleep
                async with asyncio.timeout(0.02):
                    await self._has_done_enough.wait()
        await self.workload.stop_and_do_final_reads(lambda: asyncio.sleep(0, ""), lambda _: None)
        await running
        return judge_workload(self.workload.recording_so_far)


class Played(NamedTuple):
    case: Case
    result: WorkloadResult
    truth: str
    is_planted: bool

    @property
    def mistake(self) -> str:
        """What Shoal has got wrong, or ""."""
        verdict, case = self.result.verdict, self.case
        if case.reply and not self.is_planted:
            return "the store has had no chance to show its mistake"
        if verdict.word != self.truth:
            return f"{verdict.word}, and not {self.truth}"
        sentences = [finding.sentence for finding in verdict.findings]
        sentences += [anomaly.sentence for anomaly in self.result.anomalies]
        if self.truth == "failed" and not any(WRONG_VALUES[case.reply][1] in text for text in sentences):
            return "no finding shows the value"
        if any(
            len(each.sentence) > SENTENCE_MAX or not each.sentence.isprintable() for each in verdict.findings
        ):
            return "a finding is too long, or has control characters"
        if self.truth == "undecided" and "does not expect" not in self.result.sentence:
            return "the result does not name the error"
        return ""


def played(case: Case, **options: Any) -> Played:
    """Play a case. ``options`` are further keys of its workload."""
    world = World(case, **options)
    result = asyncio.run(world.play())
    return Played(case, result, world.store.true_verdict(), bool(world.store.spoiled))


def cuts(system: str, model: str, step: int = 1) -> Iterator[str]:
    """Cut a conversation after every ``step`` bytes, from its handshake on. Yield each mistake, or ""."""
    # Otherwise PyMongo waits half a second after each handshake that was cut.
    with mock.patch("pymongo.common.MIN_HEARTBEAT_INTERVAL", 0.001):
        for length in range(0, 1 << 16, step):
            world = World(Case(system, model))
            world.store.bytes_left = length
            mistake = asyncio.run(_converse(world))
            yield mistake and f"{system}, {model}, cut after {length} bytes: {mistake}"
            if world.store.bytes_left < math.inf:
                return


async def _converse(world: World) -> str:
    stand_in: Any = world
    stops: list[str] = []
    client = ReadyClient(world.unused_stores[0], "db", stand_in, stand_in, stops.append)
    try:
        for request in CONVERSATIONS[world.case.model]:
            before = {key: [*values] for key, values in world.store.data.items() if values}
            result = await client.perform(request, world.spec.timeout_s, None, may_lag=False)
            with world.store.lock:
                after = {key: values for key, values in world.store.data.items() if values}
            if stops or client.wrong_values:
                return str(stops or client.wrong_values)
            if request.function == "read" and result.outcome is Outcome.OK:
                values = result.value if isinstance(result.value, tuple) else (result.value,)
                if [*values] != after[request.key or 0]:
                    return f"it has read {result.value}"
            elif result.outcome is not Outcome.UNKNOWN and (before != after) != (
                result.outcome is Outcome.OK
            ):
                return f"{request.function} is {result.outcome.value}, but {before} became {after}"
            if result.outcome is not Outcome.OK:
                return "" if world.store.bytes_left == math.inf else f"without a cut: {result.said}"
        return ""
    finally:
        client.close()
