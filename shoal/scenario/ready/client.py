"""Performs the operations of a workload's model through a ready client."""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable
from typing import cast

from shoal.judge import Outcome
from shoal.scenario.docker.client import DockerClient
from shoal.scenario.docker.stores import WorkloadStore
from shoal.scenario.models.base import TRANSACTION, Request
from shoal.scenario.models.table import MODELS
from shoal.scenario.ready.connection import CallResult, ServerConnection
from shoal.scenario.ready.session import NoEffect, NotPrimary, Session, Value
from shoal.scenario.worlds.testbed import Testbed

FOLLOWER_S = 0.5
"""How long a client takes its server for a follower, before it asks again. That saves most idle requests."""


class ReadyClient:
    """One client of a workload that has `system`. It takes the place of a program in the container."""

    problem = ""

    def __init__(self, store: WorkloadStore, container: str, testbed: Testbed, docker: DockerClient) -> None:
        self._store, self._read_function = store.name, MODELS[store.spec.model].read
        self._connection = ServerConnection(store.spec, container, store.logins[container], testbed, docker)
        self._now, self._is_follower_until = testbed.now, -math.inf

    async def perform(
        self,
        request: Request,
        timeout_s: float,
        pause: Callable[[], Awaitable[None]] | None,
        *,
        may_lag: bool,
    ) -> CallResult:
        """Perform a read, a write or a transaction. ``pause`` is awaited between a transaction's statements.

        Set ``may_lag`` for a read that is not judged by its time, such as a final read.
        """
        if request.function == TRANSACTION:
            return await self._transact(request, timeout_s, pause)
        return await self._send(request, timeout_s, may_lag=may_lag)

    async def _send(self, request: Request, timeout_s: float, *, may_lag: bool = False) -> CallResult:
        key = cast(int, request.key or 0)

        def work(session: Session) -> Value:
            if request.function == self._read_function:
                return session.read(self._store, key, may_lag=may_lag)
            session.write(self._store, key, request)
            return None

        if self._now() < self._is_follower_until and not may_lag:
            return CallResult(Outcome.FAILED, said=str(NotPrimary()))
        result = await self._connection.call(work, timeout_s)
        if isinstance(result.error, NotPrimary):
            self._is_follower_until = self._now() + FOLLOWER_S
        return result

    async def _transact(
        self, transaction: Request, timeout_s: float, pause: Callable[[], Awaitable[None]] | None
    ) -> CallResult:
        if (begun := await self._send(Request("begin"), timeout_s)).outcome is not Outcome.OK:
            if begun.outcome is Outcome.UNKNOWN:
                self._connection.disconnect()
            return begun._replace(outcome=Outcome.FAILED)
        done = []
        for verb, key, value in transaction.argument:
            step = await self._send(Request("read" if verb == "r" else verb, value, key), timeout_s)
            if step.outcome is not Outcome.OK:
                await self._abort(step, timeout_s)
                return step._replace(outcome=Outcome.FAILED)  # its commit is never sent
            done.append((verb, key, step.value if verb == "r" else value))
            if pause is not None:
                await pause()
        committed = await self._send(Request("commit"), timeout_s)
        return committed._replace(value=tuple(done)) if committed.outcome is Outcome.OK else committed

    async def _abort(self, failed: CallResult, timeout_s: float) -> None:
        """End the open transaction with a rollback, or else with the end of its connection."""
        is_usable = isinstance(failed.error, NoEffect)
        if not is_usable or (await self._send(Request("rollback"), timeout_s)).outcome is not Outcome.OK:
            self._connection.disconnect()

    def count_abandoned_processes(self) -> int:
        """Return 0, because a call that times out leaves nothing running."""
        return 0

    def close(self) -> None:
        """Close the connection. The next operation opens a new one."""
        self._connection.disconnect()

    discard_process = close
