"""Gives the tests on this machine their Docker engine, for as long as one start of the project lasts."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from shoal.cluster.record import ClusterError, cluster_directory_path, require_running_cluster
from shoal.cluster.testbed.images.supply import ImageSupplier, hosts_of_cluster
from shoal.cluster.testbed.images.wanted import WantedImage
from shoal.trial.engine.commands import write_commands
from shoal.trial.engine.declaration import ProjectRedefined
from shoal.trial.engine.execs import ExecGate, ServiceExec
from shoal.trial.engine.server import ProjectEngine, serving
from shoal.trial.engine.state import EngineSettings
from shoal.trial.evidence.runs import ExecPeriod

Value = TypeVar("Value")


async def _check_nothing() -> None:
    """Stand for a check that is not needed."""


@dataclass(slots=True)
class LiveTestsEngine:
    """Implements TestsEngine. ``variables`` lead the tests to it."""

    engine: ProjectEngine
    variables: Mapping[str, str]
    check_start: Callable[[], Awaitable[None]] = _check_nothing
    """Checks the services whose start may have failed only because it is the tests' job."""
    _latest_execs: Sequence[ServiceExec] = ()

    @property
    def services_with_tests(self) -> set[str]:
        return self.engine.state.services_with_tests

    async def serve_run(self, run: Awaitable[Value]) -> Value:
        declarations = self.engine.state.settings.declarations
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
        if declarations.wanted:
            raise ProjectRedefined(declarations.wanted)
        check_start, self.check_start = self.check_start, _check_nothing
        await check_start()
        return running.result()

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
    sockets = {
        entry.config.name: entry.config.socket_path for entry in require_running_cluster(cluster).nodes
    }
    async with AsyncExitStack() as opened:
        try:
            socket = engine_folder_of(cluster_directory_path(cluster)) / "docker.sock"
            socket.parent.mkdir(0o700, exist_ok=True)
            variables = write_commands(socket.with_name("commands"), socket)
            engine = await opened.enter_async_context(serving(socket, sockets, settings))
        except OSError as error:
            raise ClusterError(f"the Docker socket for your tests cannot be opened: {error}") from None
        yield LiveTestsEngine(engine, variables)


def take_local_image(
    cluster: str, add_notes: Callable[..., None], name: str, host: str, *, local_images: bool
) -> None:
    """Copy an image from the user's own engine to a host, if that engine has it. Raises Unsupported."""
    # The image of a step is taken if it is there, but not pulled.
    wanted = WantedImage(name, host, prefers_original=True, pull_policy="never", step=0)
    supplier = ImageSupplier([wanted], hosts_of_cluster(cluster), lambda _: None, local_images=local_images)
    supplier.prepare()
    if supplier.taken_layers:
        add_notes(*supplier.notes)
