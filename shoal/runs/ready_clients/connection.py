"""Runs the blocking session of a ready client in a thread, with timeouts, and decides each call's outcome."""

import asyncio
import contextlib
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any, NamedTuple

from shoal.databases.catalog import HTTP, SYSTEMS
from shoal.databases.credentials import Login
from shoal.databases.session import (
    LoginUnusable,
    NoEffect,
    NotANumber,
    Session,
    Tunnels,
    Unconfirmed,
    load_driver,
)
from shoal.docker.deployment.tracker import DockerClient
from shoal.judge import Outcome
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.system.machine.timeouts import NO_ANSWER
from shoal.testbed.interface import Testbed, Unsupported
lazy from shoal.runs.ready_clients.http_store import HttpStoreSession

CONNECT_S = 2.0
"""The least timeout for connecting and logging in, unless the client has another server to try."""
RECONNECT_S = 0.25
"""The least time between two attempts to connect."""
GRACE_S = 1.0
"""How much longer a session that has its own timeout may take."""
EXPECTED_ERRORS = (NoEffect, Unconfirmed, LoginUnusable, Unsupported, OSError)
"""What any session may raise. Each adds the ``fault_errors`` of its driver."""


class CallResult(NamedTuple):
    """The outcome of a call, with its value or its error."""

    outcome: Outcome
    value: Any = None
    said: str = ""
    error: Exception | None = None
    is_unexpected: bool = False
    """Whether no fault explains the error. The cause is a bug in the client, or a reply out of protocol."""
    numbers_read: tuple[int, ...] = ()
    redirected_to: str = ""
    """The host that has answered in place of the client's own server."""
    token: Any = None
    """What the client of an HTTP store carries to its next request, if the call has succeeded."""
    wait_s: float = 0.0
    """How long Shoal has needed to pass the call to its thread, and the result back."""


class ServerConnection:
    """Connects one client on demand. A broken session is replaced, so no late reply meets a later call."""

    def __init__(
        self,
        spec: ScenarioTraffic,
        container: str,
        login: Login,
        testbed: Testbed,
        docker: DockerClient,
        shards: tuple[str, ...] = (),
    ) -> None:
        self._spec, self._container, self._login, self._shards = spec, container, login, shards
        self._testbed, self._docker = testbed, docker
        self._session_class = _session_class_of(spec.system)
        self._session: Session | None = None
        self._thread = ThreadPoolExecutor(1, "ready client")
        self._next_connect_at = testbed.now()
        self.reconnect_s = RECONNECT_S

    async def call(self, work: Callable[[Session], object], timeout_s: float) -> CallResult:
        """Do ``work`` once with a connected session. If connecting fails, the call has failed."""
        connected = await self.connect(timeout_s if self._spec.fails_over else max(timeout_s, CONNECT_S))
        if connected.outcome is not Outcome.OK:
            return connected
        result = await self._run_in_thread(work, timeout_s)
        return result._replace(wait_s=connected.wait_s + result.wait_s)

    async def connect(self, timeout_s: float) -> CallResult:
        """Connect and log in, unless that is done."""
        if self._session is not None:
            return CallResult(Outcome.OK)
        connected = await self._connect(timeout_s)
        if connected.outcome is Outcome.OK:
            return connected
        self.disconnect()
        return connected._replace(outcome=Outcome.FAILED)

    def disconnect(self) -> None:
        """End the session without waiting for it. The next call connects again."""
        if (session := self._session) is not None:
            self._session = None
            session.tunnels.cut()
            self._thread.submit(_free_session, session)
            self._thread.shutdown(wait=False)
            self._thread = ThreadPoolExecutor(1, "ready client")

    async def _connect(self, timeout_s: float) -> CallResult:
        await self._testbed.sleep_until(self._next_connect_at)
        self._next_connect_at = self._testbed.now() + self.reconnect_s
        if (placed := self._docker.containers.get(self._container)) is None:
            return CallResult(Outcome.FAILED, said=f"container {self._container} does not run")
        tunnels = Tunnels(partial(self._testbed.connect_tunnel, placed.node, self._container), self._spec)
        self._session = session = self._session_class(self._spec, self._login, tunnels)
        session.shards = self._shards
        return await self._run_in_thread(lambda session: session.connect(), timeout_s)

    async def _run_in_thread(self, work: Callable[[Session], object], timeout_s: float) -> CallResult:
        session = self._session
        assert session is not None, "the caller has connected"
        session.timeout_s, session.numbers_read, session.redirected_to = timeout_s, [], ""
        now = self._testbed.now

        def attempt() -> tuple[CallResult, float]:
            began = now()
            return _attempt(work, session), now() - began

        submitted = now()
        try:
            async with asyncio.timeout(timeout_s + (GRACE_S if session.has_own_timeout else 0.0)):
                result, took_s = await asyncio.wrap_future(self._thread.submit(attempt))
            result = result._replace(wait_s=max(0.0, now() - submitted - took_s))
        except TimeoutError as error:
            result = CallResult(Outcome.UNKNOWN, said=f"{NO_ANSWER} {timeout_s:g} s", error=error)
        except asyncio.CancelledError:
            self.disconnect()
            raise
        if not isinstance(result.error, NoEffect | Unconfirmed | None):
            self.disconnect()
        return result._replace(
            numbers_read=tuple(session.numbers_read), redirected_to=session.redirected_to, token=session.token
        )


def _session_class_of(system: str) -> Callable[[ScenarioTraffic, Login, Tunnels], Session]:
    if system == HTTP:
        return HttpStoreSession
    return load_driver(SYSTEMS[system])


def _attempt(work: Callable[[Session], object], session: Session) -> CallResult:
    try:
        return CallResult(Outcome.OK, work(session))
    except NotANumber as error:
        said = f"{error} has no {error.lacks}" if error.lacks else f"nobody wrote {error}"
        return CallResult(Outcome.UNKNOWN, said=said, error=error)
    except EXPECTED_ERRORS + session.fault_errors as error:
        outcome = Outcome.FAILED if isinstance(error, NoEffect) else Outcome.UNKNOWN
        return CallResult(outcome, said=" ".join(session.describe_error(error).split()), error=error)
    except Exception as error:  # noqa: BLE001 - the run reports it, and is undecided
        said = " ".join(f"{type(error).__name__}: {error}".split())
        return CallResult(Outcome.UNKNOWN, said=said, error=error, is_unexpected=True)


def _free_session(session: Session) -> None:
    with contextlib.suppress(Exception):  # a driver cannot say goodbye on a connection that is cut
        session.cleanup.close()
    session.tunnels.close()
