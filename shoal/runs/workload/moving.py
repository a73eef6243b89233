"""Moves the clients of a causal workload, with their tokens, from replica to replica.

A violation shows when a client asks a replica that lags behind its token. But in a partition, a right store
soon serves a client that has seen both sides nowhere. So such a client gives way to a new one.

A store that replicates only now and then refuses nearly all fresh tokens of other replicas. So one client
waits where it was refused, until some replica has served such a token.
"""

import itertools
import random
from collections.abc import Callable, Sequence
from typing import cast

from shoal.judge.by_model.final_reads import MOVING_CLIENT
from shoal.runs.ready_clients.client import ReadyClient
from shoal.runs.workload.client import Client
from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.workload_models.base import Request
from shoal.scenario.workload_models.causal import CausalModel

MOVE_RATE = 0.5
"""How often a client goes to another replica after a success."""
LEAVE_RATE = 0.05
"""How often it gives way even then. Only a client that has seen little shows what its token has left out."""
PROBE_RATE = 0.7
"""How often a client that has moved first reads a key on which it depends."""
READER_RATE = 0.2
"""The share of the new clients that only read. The token of a write would cover up a wrong one of a read."""
FAILURES_MAX = 2
"""After so many operations in a row without a success, a client gives way."""


class MovingClients:
    """What the moving clients of one workload share. ``replicas`` are its routes."""

    def __init__(self, model: CausalModel, replicas: Sequence[str], rng: random.Random) -> None:
        self.model, self.replicas, self.rng = model, replicas, rng
        self.names = (f"{MOVING_CLIENT}{number}" for number in itertools.count(1))
        self.has_served_foreign_token = False
        self.waiting: MovingClient | None = None


class MovingClient:
    """Stands for one client at a time. Each begins at the replica ``home``.

    ``create`` returns a ready client with a name, at a replica.
    """

    def __init__(self, home: str, shared: MovingClients, create: Callable[[str, str], Client]) -> None:
        self._home, self._shared, self._rng, self._create = home, shared, shared.rng, create
        self.client = create(next(shared.names), home)
        self._served_at, self._failures = home, 0
        self._token_from: str | None = None
        self._has_moved = self._only_reads = False

    @property
    def _program(self) -> ReadyClient:
        return cast(ReadyClient, self.client.program)

    @property
    def has_token(self) -> bool:
        """Whether an answer has given the client a token."""
        return bool(self._program.token != self._program.first_token)

    @property
    def is_waiting(self) -> bool:
        """Whether this is the client that repeats a read until a replica serves a foreign token."""
        return self._shared.waiting is self

    def choose_request(self, *, may_write: bool = True) -> Request:
        """Choose the client's next operation."""
        model, name = self._shared.model, self.client.name
        if self.is_waiting:
            return model.choose_dependent_read(name) or model.choose_next_read()
        is_probing = (
            self._has_moved and (model.has_reads or not may_write) and self._rng.random() < PROBE_RATE
        )
        if is_probing and (read := model.choose_dependent_read(name)):
            return read
        if may_write and not self._only_reads:
            return model.choose_next_operation(name)
        return model.choose_next_read()

    def move_after(self, operation: OperationResult) -> Client:
        """Decide who makes the operation after this one, and where."""
        here = self.client.route
        if self._waits_after(operation):
            return self.client
        if operation.outcome == "ok":
            self._served_at, self._failures = here, 0
        else:
            self._failures += 1
        if self._failures >= FAILURES_MAX or self._rng.random() < LEAVE_RATE:
            self._served_at, self._failures = self._home, 0
            self._only_reads = self._shared.model.has_reads and self._rng.random() < READER_RATE
            self._go(next(self._shared.names), self._home)
        elif self._failures and self._served_at != here:
            self._go(self.client.name, self._served_at)
        elif self._failures or self._rng.random() < MOVE_RATE:
            others = [name for name in self._shared.replicas if name != here]
            self._go(self.client.name, self._rng.choice(others or [here]))
        self._has_moved = self.client.route != here
        return self.client

    def _waits_after(self, operation: OperationResult) -> bool:
        """Return whether the client stays to repeat a read with the token of another replica."""
        shared = self._shared
        here = self.client.route
        is_foreign = operation.kind == "read" and self._token_from not in (None, here)
        if operation.outcome == "ok" and (operation.kind == "write" or operation.result is not None):
            self._token_from = here
        shared.has_served_foreign_token |= is_foreign and operation.outcome == "ok"
        if shared.waiting in (None, self):
            shared.waiting = self if is_foreign and not shared.has_served_foreign_token else None
        return self.is_waiting

    def _go(self, name: str, replica: str) -> None:
        earlier, is_same_client = self._program, name == self.client.name
        self.client = self._create(name, replica)
        earlier.close()
        if is_same_client:
            self._program.token = earlier.token
        else:
            self._token_from = None
