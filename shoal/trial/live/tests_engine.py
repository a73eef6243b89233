"""Gives the tests on this machine their Docker engine, for as long as one start of the project lasts."""

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from shoal.cluster.record import ClusterError, cluster_directory_path, require_running_cluster
from shoal.node.model.gaps import Gap
from shoal.trial.docker_proxy.changes import GATE_FILE
from shoal.trial.docker_proxy.commands import REFUSALS_FILE, write_commands
from shoal.trial.docker_proxy.declaration import ProjectRedefined
from shoal.trial.docker_proxy.execs import ExecGate, ServiceExec
from shoal.trial.docker_proxy.server import ProjectEngine, serving
from shoal.trial.docker_proxy.state import Changes, EngineSettings
from shoal.trial.evidence.runs import ExecPeriod, UserTestsResult
from shoal.trial.live.own_servers import guard_prefix, read_refusals, variables_under_guard
from shoal.trial.plan.layout import published_ports


async def _check_nothing() -> None:
    """Stand for a check that is not needed."""


@dataclass(slots=True)
class LiveTestsEngine:
    """Implements TestsEngine. ``variables`` lead the tests to it."""

    engine: ProjectEngine
    variables: Mapping[str, str]
    prefix: tuple[str, ...]
    refusals: Path
    """The log in which the guard and the command `docker` name what they have kept the tests from."""
    check_start: Callable[[], Awaitable[None]] = _check_nothing
    """Checks the services whose start may have failed only because it is the tests' job."""
    review: Callable[[UserTestsResult, Changes], Awaitable[UserTestsResult]] | None = None
    """Deals with the stops of a run of the tests."""
    _latest_execs: Sequence[ServiceExec] = ()
    _latest_changes: Changes = field(default_factory=Changes)

    @property
    def containers_with_tests(self) -> set[str]:
        return self.engine.state.containers_with_tests

    async def serve_run[Value](self, run: Awaitable[Value]) -> Value:
        declarations = self.engine.state.settings.declarations
        self._latest_changes = self.engine.state.run.changes = Changes()
        running = asyncio.ensure_future(run)
        redefining = asyncio.ensure_future(declarations.wait_for_other_project())
        try:
            await asyncio.wait([running, redefining], return_when=asyncio.FIRST_COMPLETED)
        finally:
            running.cancel()
            redefining.cancel()
            await asyncio.wait([running, redefining])
        self._latest_execs = self.engine.state.run.service_execs.all
        await self.engine.end_run()
        self._report_refusals()
        if declarations.wanted:
            raise ProjectRedefined(declarations.wanted)
        return running.result()

    def _report_refusals(self) -> None:
        state = self.engine.state
        for refusal in read_refusals(self.refusals):
            state.note(str(refusal))
            if isinstance(refusal, Gap):
                state.settings.record_gap(refusal)

    async def finish_run(self, run: UserTestsResult) -> UserTestsResult:
        if self.review:
            run = await self.review(run, self._latest_changes)
        check_start, self.check_start = self.check_start, _check_nothing
        await check_start()
        return run

    @contextmanager
    def making_all_stops(self) -> Iterator[Callable[[], bool]]:
        changer = self.engine.changer
        changer.makes_all_stops = True
        try:
            yield lambda: changer.has_stopped_project
        finally:
            changer.makes_all_stops = False

    def execs_of_latest_run(self, origin: float) -> list[ExecPeriod]:
        return [ExecPeriod(one.service, one.began - origin, one.ended - origin) for one in self._latest_execs]

    @contextmanager
    def holding_tests_after(self, counts: Mapping[str, int]) -> Iterator[Callable[[], bool]]:
        gate = self.engine.state.run.service_execs.gate = ExecGate(counts)
        try:
            yield lambda: gate.is_reached
        finally:
            gate.opened.set()

    async def set_paused(self, *, is_paused: bool) -> None:
        await self.engine.set_paused(is_paused=is_paused)

    def set_faulted(self, *, has_fault: bool) -> None:
        state = self.engine.state
        state.first_fault_at = (state.first_fault_at or time.time()) if has_fault else None

    def fix_project(self) -> None:
        self.engine.state.settings.declarations.is_fixed = True


def engine_folder_of(cluster_directory: Path) -> Path:
    """Return the folder for the socket and the commands of a cluster's tests. A view shows it as it is."""
    return cluster_directory / "tests"


@asynccontextmanager
async def engine_for_tests(cluster: str, settings: EngineSettings) -> AsyncIterator[LiveTestsEngine]:
    """Serve the Engine API beside the sockets of a cluster's hosts. Raises ClusterError."""
    record = require_running_cluster(cluster)
    sockets = {entry.config.name: entry.config.socket_path for entry in record.nodes}
    ports = sorted({port.outside for port in published_ports(settings.project)})
    async with AsyncExitStack() as opened:
        try:
            socket = engine_folder_of(cluster_directory_path(cluster)) / "docker.sock"
            socket.parent.mkdir(0o700, exist_ok=True)
            variables = write_commands(socket.with_name("commands"), socket) | variables_under_guard()
            refusals = socket.with_name(REFUSALS_FILE)
            prefix = guard_prefix(record, refusals, socket.with_name(GATE_FILE), ports)
            engine = await opened.enter_async_context(serving(socket, sockets, settings))
        except OSError as error:
            raise ClusterError(f"the Docker socket for your tests cannot be opened: {error}") from None
        yield LiveTestsEngine(engine, variables, prefix, refusals)
