"""Moves the clients of a causal workload, with their tokens, from replica to replica.

A violation shows when a client asks a replica that lags behind its token. But in a partition, a right store
soon serves a client that has seen both sides nowhere. So such a client gives way to a new one.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator, Sequence

from shoal.scenario.ready.client import ReadyClient
from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.workload.operations import Client

MOVE_RATE = 0.5
"""How often a client goes to another replica after a success."""
LEAVE_RATE = 0.05
"""How often it gives way even then. Only a client that has seen little shows what its token has left out."""
FAILURES_MAX = 2
"""After so many operations in a row without a success, a client gives way."""


class MovingClient:
    """Stands for one client at a time. Each begins at ``home``, and takes the next of ``names``."""

    def __init__(
        self,
        home: str,
        replicas: Sequence[str],
        names: Iterator[str],
        connect: Callable[[str], ReadyClient],
        rng: random.Random,
    ) -> None:
        self._home, self._replicas, self._names, self._connect, self._rng = (
            home,
            replicas,
            names,
            connect,
            rng,
        )
        self._program = connect(home)
        self.client = Client(next(names), home, self._program)
        self._served_at, self._failures = home, 0

    @property
    def has_token(self) -> bool:
        """Whether an answer has given the client a token."""
        return bool(self._program.token != self._program.first_token)

    def move_after(self, operation: OperationResult) -> Client:
        """Decide who makes the operation after this one, and where."""
        here = self.client.container
        if operation.outcome == "ok":
            self._served_at, self._failures = here, 0
        else:
            self._failures += 1
        if self._failures >= FAILURES_MAX or self._rng.random() < LEAVE_RATE:
            self._served_at, self._failures = self._home, 0
            self._go(next(self._names), self._home)
        elif self._failures and self._served_at != here:
            self._go(self.client.name, self._served_at)
        elif self._failures or self._rng.random() < MOVE_RATE:
            others = [name for name in self._replicas if name != here]
            self._go(self.client.name, self._rng.choice(others or [here]))
        return self.client

    def _go(self, name: str, container: str) -> None:
        earlier, self._program = self._program, self._connect(container)
        earlier.close()
        if name == self.client.name:
            self._program.token = earlier.token
        self.client = Client(name, container, self._program)
