"""Plays the real clients of a causal workload against a drawn store, which knows what is true.

The store sends each write to the other replicas, late and across partitions. Beside the tokens, which a wrong
store gets wrong, it keeps the whole causal past of each client and each write as plain sets.
"""

import itertools
import random
from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import Any, NamedTuple

from shoal.judge.by_model.terms import FinalState
from shoal.runs.checks.workload_history import judge_workload
from shoal.runs.workload.client import Client
from shoal.runs.workload.moving import MovingClient, MovingClients
from shoal.runs.workload.recording import WorkloadRecording
from shoal.scenario.results.workload_result import OperationResult, WorkloadResult
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.workload_models.base import Request
from shoal.scenario.workload_models.causal import CausalModel

RIGHT = (
    "last writer wins",
    "last arrival wins until the end",
    "any concurrent value",
    "takes every write",
    "checks only the key",
)
WRONG = (
    "ignores tokens",
    "forgets reads",
    "forgets writes",
    "token of the last answer",
    "applies writes out of order",
    "skewed clocks decide",
    "last arrival wins",
    "drops writes in a partition",
    "applies refused writes",
)
STEPS, STEP_S = 300, 0.03


class Write(NamedTuple):
    value: int
    key: int
    needs: frozenset[int]
    """The values that the store takes it to depend on."""
    rank: float


@dataclass
class Replica:
    applied: dict[int, Write] = field(default_factory=dict)
    """By value, in the order of their arrival."""
    inbox: list[tuple[int, str, Write]] = field(default_factory=list)
    """The step at which a write is due, and its sender."""


class Store:
    def __init__(self, behaviour: str, rng: random.Random) -> None:
        self.behaviour, self.rng, self.step = behaviour, rng, 0
        self.replicas = {f"n{number}": Replica() for number in range(1, rng.randint(2, 4) + 1)}
        self.skews = {name: rng.uniform(-30, 30) for name in self.replicas}
        self.delay_max, self.unknown_rate = rng.choice((1, 5, 20)), rng.choice((0, 0.02, 0.2))
        self.cut_off, self.is_over = rng.choice(list(self.replicas)), False
        self.partition = range(begin := rng.randint(20, 150), begin + rng.randint(60, 150))

    def deliver(self) -> None:
        for name, replica in self.replicas.items():
            for due, sender, write in [*replica.inbox]:
                is_cut = self.step in self.partition and self.cut_off in (name, sender)
                is_ready = write.needs <= replica.applied.keys() or self.behaviour in (
                    "applies writes out of order",
                    "drops writes in a partition",
                )
                if is_cut and self.behaviour == "drops writes in a partition":
                    replica.inbox.remove((due, sender, write))
                elif due <= self.step and is_ready and not is_cut:
                    replica.inbox.remove((due, sender, write))
                    replica.applied[write.value] = write

    def answer(self, name: str, request: Request, token: frozenset[int]) -> tuple[str, Any, frozenset[int]]:
        """Return the outcome, the value and the new token."""
        replica, behaviour = self.replicas[name], self.behaviour
        lacking = token - replica.applied.keys()
        if behaviour == "checks only the key":
            lacking &= {write.value for write in self._all_writes() if write.key == request.key}
        is_behind = bool(lacking) and behaviour != "ignores tokens"
        if request.function == "read":
            if is_behind:
                return "failed", None, token
            if (write := self._current(replica, request.key)) is None or behaviour == "forgets reads":
                return "ok", write and write.value, token
            return "ok", write.value, self._token_after(write, token)
        if is_behind and behaviour not in ("takes every write", "applies refused writes"):
            return "failed", None, token
        rank = self.step + self.skews[name] if behaviour == "skewed clocks decide" else len(token)
        write = Write(request.argument, request.key, token, rank + self.rng.random() / 2)
        is_unknown = self.rng.random() < self.unknown_rate
        if not is_unknown or self.rng.random() < 0.7:
            for other in self.replicas:
                is_at_once = other == name and not is_unknown
                due = self.step + (0 if is_at_once else self.rng.randint(1, self.delay_max))
                self.replicas[other].inbox.append((due, name if other != name else other, write))
            if not (is_unknown or is_behind):
                replica.inbox.pop()
                replica.applied[write.value] = write
        if is_unknown or (is_behind and behaviour == "applies refused writes"):
            return "unknown" if is_unknown else "failed", None, token
        return "ok", None, token if behaviour == "forgets writes" else self._token_after(write, token)

    def _all_writes(self) -> list[Write]:
        return [write for replica in self.replicas.values() for write in replica.applied.values()]

    def _token_after(self, write: Write, token: frozenset[int]) -> frozenset[int]:
        if self.behaviour == "applies writes out of order":
            return token | {write.value}
        own = write.needs | {write.value}
        return own if self.behaviour == "token of the last answer" else token | own

    def _current(self, replica: Replica, key: object) -> Write | None:
        writes = [write for write in replica.applied.values() if write.key == key]
        if not writes:
            return None
        if self.behaviour == "any concurrent value" and not self.is_over:
            return self.rng.choice(
                [old for old in writes if not any(old.value in new.needs for new in writes)]
            )
        if self.behaviour.startswith("last arrival wins") and not (self.is_over and self.behaviour in RIGHT):
            return writes[-1]
        return max(writes, key=lambda write: write.rank)


class Played(NamedTuple):
    result: WorkloadResult
    is_wrong: bool
    """Whether the store has shown a client, or a final read, something that it must not."""


class _Truth:
    def __init__(self) -> None:
        self.is_wrong = False
        self._of_clients: dict[str, frozenset[int]] = {}
        self._of_writes: dict[int, frozenset[int]] = {}
        self._writes: dict[int, OperationResult] = {}
        self._final: dict[int, Any] = {}

    def note(self, operation: OperationResult) -> None:
        past, value = self._of_clients.get(operation.client, frozenset()), operation.result
        if operation.kind == "write":
            value = operation.argument
            self._writes[value], self._of_writes[value] = operation, past
        if operation.outcome != "ok":
            return
        if operation.phase == "final":
            past = frozenset(value for value, write in self._writes.items() if write.outcome == "ok")
            self.is_wrong |= self._final.setdefault(operation.key, value) != value
        elif value is not None:
            past = self._of_clients[operation.client] = past | self._of_writes[value] | {value}
        if operation.kind == "read":
            of_key = [other for other in past if self._writes[other].key == operation.key]
            self.is_wrong |= any(value is None or value in self._of_writes[other] for other in of_key)
            self.is_wrong |= value is not None and self._writes[value].outcome == "failed"


def play(behaviour: str, seed: int) -> Played:
    """Return the verdict on one run with a partition, and the truth."""
    rng = random.Random(f"{behaviour}/{seed}")
    store, truth = Store(behaviour, rng), _Truth()
    spec = ScenarioTraffic(source=tuple(store.replicas), system="http", model="causal", carry="token")
    model = CausalModel(rng, keys=spec.key_count)
    recording = WorkloadRecording(spec, model, spec.name, 0, STEPS * STEP_S)

    def create(name: str, replica: str) -> Client:
        program: Any = SimpleNamespace(token=frozenset(), close=lambda: None)
        return Client(name, replica, {"": program})

    def perform(client: Any, request: Request, phase: Any) -> OperationResult:
        store.step += 1
        store.deliver()
        outcome, value, client.program.token = store.answer(client.container, request, client.program.token)
        operation = OperationResult(
            client=client.name,
            container=client.container,
            server=client.container,
            function=request.function,
            kind=model.kind_of(request.function, None),
            key=request.key,
            argument=request.argument,
            result=value,
            began=store.step * STEP_S,
            ended=(store.step + 0.5) * STEP_S,
            outcome=outcome,
            phase=phase,
        )
        truth.note(operation)
        recording.operations.append(model.record_outcome(operation, is_refused=False))
        return operation

    homes = spec.source_containers * spec.clients_per_container
    shared = MovingClients(model, spec.source_containers, rng)
    clients = [MovingClient(home, shared, create) for home in homes]
    for moving in rng.choices(clients, k=STEPS):
        moving.move_after(perform(moving.client, moving.choose_request(), "run"))
    store.step, store.is_over = store.step + STEPS, True
    for _ in range(STEPS):
        store.deliver()
    for name, key in itertools.product(store.replicas, model.keys_for_final_reads(recording.operations)):
        perform(create(name, name), Request("read", key=key), "final")
    recording.ending = FinalState(settle_s=STEPS * STEP_S, is_intact=True)
    return Played(judge_workload(recording), truth.is_wrong)
