"""Performs the operations of a workload's model through a ready client, and checks each value read."""

import math
from collections.abc import Awaitable, Callable
from typing import NamedTuple, cast

from shoal.databases.session import (
    DatabaseMissing,
    NoEffect,
    NotANumber,
    NotPrimary,
    Session,
    StoreMissing,
    Value,
)
from shoal.docker.deployment.stores import WorkloadStore
from shoal.docker.deployment.tracker import DockerClient
from shoal.judge import Outcome
from shoal.runs.ready_clients.connection import CONNECT_S, CallResult, ServerConnection
from shoal.scenario.workload_models.base import TRANSACTION, Request
from shoal.scenario.workload_models.table import MODELS
from shoal.testbed.interface import Testbed

FOLLOWER_S = 0.5
"""How long a client takes its server for a follower, before it asks again. That saves most idle requests."""
ERROR_MAX = 200


class WrongValue(NamedTuple):
    """A value in a reply that no client has sent to that key."""

    key: int | None
    shown: str
    is_number: bool
    lacks: str = ""


class ReadyClient:
    """One client of a workload that has `system`. It takes the place of a program in the container.

    It calls ``stop`` with the reason after an error that no fault explains. ``target`` is its server, if `to`
    is a list.
    """

    problem = ""

    def __init__(
        self,
        store: WorkloadStore,
        container: str,
        testbed: Testbed,
        docker: DockerClient,
        stop: Callable[[str], None],
        *,
        target: str = "",
    ) -> None:
        route = target or container
        self.wait_s = 0.0
        """How much of the time of all its operations was Shoal's own."""
        self.wrong_values: list[WrongValue] = []
        """Those of the last operation, whatever its outcome was."""
        self._store, self._model = store, MODELS[store.spec.model]
        self._container, self._stop = container, stop
        self._connection = ServerConnection(
            store.spec_of_clients(route),
            container,
            store.logins[route],
            testbed,
            docker,
            store.shards,
        )
        self._follower_s = 0.0 if target else FOLLOWER_S
        self._server = target or store.spec.target or container
        self._is_behind_proxy = store.is_behind_proxy(route, docker.containers)
        self._now, self._is_follower_until = testbed.now, -math.inf
        self.first_token = store.spec.carry_spec.first if store.spec.carry_spec else None
        self.token = self.first_token
        """What it carries from an answer to its next request."""

    def server_of(self, result: CallResult) -> str:
        """Return the name of the server that has got a call, for findings."""
        return f"{result.redirected_to} (through {self._server})" if result.redirected_to else self._server

    def never_back_off(self) -> None:
        """Ask the server at every operation, and connect again at once. A schedule limits the attempts."""
        self._follower_s = self._connection.reconnect_s = 0.0

    async def connect(self, *, needs_primary: bool) -> bool:
        """Connect ahead of the first operation, and return whether the server would take that."""
        connected = await self._connection.connect(CONNECT_S)
        if connected.outcome is Outcome.OK and needs_primary:
            connected = await self._connection.call(lambda session: session.require_primary(), CONNECT_S)
        if isinstance(connected.error, NotPrimary) and self._is_behind_proxy:
            self._connection.disconnect()
        return connected.outcome is Outcome.OK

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
        self.wrong_values = []
        if request.function == TRANSACTION:
            return await self._transact(request, timeout_s, pause)
        return await self._send(request, timeout_s, may_lag=may_lag)

    async def _send(self, request: Request, timeout_s: float, *, may_lag: bool = False) -> CallResult:
        key = cast(int, request.key or 0)

        def work(session: Session) -> Value:
            # A final read shows what the replica has, and not what a token makes it fetch or wait for.
            session.token = self.first_token if may_lag else self.token
            if request.function == self._model.read:
                if may_lag and self._is_behind_proxy:  # its only answer must not come from a stale replica
                    session.require_primary()
                return session.read(self._store.name, key, may_lag=may_lag)
            session.write(self._store.name, key, request)
            return None

        if self._now() < self._is_follower_until and not may_lag:
            return CallResult(Outcome.FAILED, said=str(NotPrimary()), error=NotPrimary())
        if request.argument is not None:
            self._store.sent[key, request.argument[1] if request.function == "cas" else request.argument] += 1
        result = await self._connection.call(work, timeout_s)
        self.wait_s += result.wait_s
        if result.outcome is Outcome.OK:  # an answer that comes after its timeout must not change the token
            self.token = result.token
        if may_lag and request.function == self._model.read:
            result = self._as_empty_if_store_is_gone(result)
        self._check_values(key, result)
        if result.is_unexpected:
            self._stop(
                f"the {self._store.spec.system} client in {self._container} has met an error that it does "
                f'not expect, at {self._now():.1f} s: "{result.said[:ERROR_MAX]}". '
                "Either the server has left its protocol, or the trouble is Shoal's; please report it"
            )
        if isinstance(result.error, NotPrimary):
            self._is_follower_until = self._now() + self._follower_s
            if self._is_behind_proxy:  # which may lead the next connection to the primary
                self._connection.disconnect()
        return result

    def _as_empty_if_store_is_gone(self, read: CallResult) -> CallResult:
        if not isinstance(read.error, StoreMissing | DatabaseMissing):
            return read
        return CallResult(Outcome.OK, () if self._model.functions[self._model.read] == "values" else None)

    def _check_values(self, key: int, result: CallResult) -> None:
        """Note what nobody wrote. The history cannot show that for a call or a transaction that fails."""
        sent = self._store.sent
        if self._model.has_own_values:
            numbers = [number for number in result.numbers_read if (key, number) not in sent]
        else:  # a counter, to which each write adds 1
            numbers = [number for number in result.numbers_read if not 0 <= number <= sent[key, 1]]
        if numbers:
            self.wrong_values.append(WrongValue(key or None, str(min(numbers)), is_number=True))
        if isinstance(result.error, NotANumber):
            self.wrong_values.append(
                WrongValue(key or None, str(result.error), is_number=False, lacks=result.error.lacks)
            )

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
