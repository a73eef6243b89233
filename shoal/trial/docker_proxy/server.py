"""Serves the Engine API to the tests on this machine, and cleans up after each of their runs."""

import asyncio
import os
import signal
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager, nullcontext, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from shoal.docker import api
from shoal.docker.api.forwarding import Hosts, request_for
from shoal.node.api.app import ENGINE_HEADERS, error_response, strip_version_prefix
from shoal.node.api.http import Answer, HijackResponse, Request, json_response
from shoal.node.api.router import Router, collect_declared_routes, route
from shoal.node.edge.http.engine_server import HttpServer
from shoal.node.errors import NodeError, Unavailable
from shoal.node.model.ids import OUTSIDE_SETTING
from shoal.trial.docker_proxy.changes import GATE_FILE, ProjectChanger
from shoal.trial.docker_proxy.containers import ContainerRoutes
from shoal.trial.docker_proxy.creation import ContainerCreator
from shoal.trial.docker_proxy.events import EventRoutes
from shoal.trial.docker_proxy.handles import Handles
from shoal.trial.docker_proxy.images import ImageRoutes
from shoal.trial.docker_proxy.lifecycle import LifecycleRoutes
from shoal.trial.docker_proxy.resources import ResourceRoutes
from shoal.trial.docker_proxy.state import EngineSettings, EngineState, TestRun

_PROBES = ("/_ping", "/version", "/info")
"""Test runners and shells ask for these without using Docker."""
_READING_PROJECT = ("/build", "/containers/create")
"""The client packs the context of a build, and Shoal looks for secrets in a new container's mounts."""
_OF_BUILDKIT = ("session", "grpc")
"""Clients try these, and then build without BuildKit."""


class ProjectEngine:
    """The application behind the socket of the tests."""

    def __init__(self, hosts: Hosts, settings: EngineSettings, socket: Path) -> None:
        self.state = state = EngineState(hosts, settings)
        images, events = ImageRoutes(state), EventRoutes(state)
        self.changer = changer = ProjectChanger(state, socket.with_name(GATE_FILE))
        containers = ContainerRoutes(state, ContainerCreator(state, images, str(socket)), events, changer)
        lifecycle = LifecycleRoutes(state, events, changer)
        subjects = self, containers, lifecycle, images, events, ResourceRoutes(state)
        self._router = Router(found for subject in subjects for found in collect_declared_routes(subject))

    def streams_request_body(self, request: Request) -> bool:
        """Return whether the request's route takes its body as a stream."""
        with suppress(NodeError):  # handle_request reports it
            found = self._router.find_route(strip_version_prefix(request))
            return found is not None and found[0].streams
        return False

    async def handle_request(self, request: Request) -> Answer:
        """Answer a request. What has no route is refused."""
        try:
            request = strip_version_prefix(request)
            self.state.is_used |= request.path not in _PROBES
            if (found := self._router.find_route(request)) is None:
                reason = "its engine offers only containers, images, networks and volumes, without BuildKit"
                subject = request.path.split("/")[1]
                is_probe = request.method in ("GET", "HEAD") or subject in _OF_BUILDKIT
                raise self.state.refusal(f"serve {request.method} /{subject}", reason, is_harmless=is_probe)
            reads_project = request.path in _READING_PROJECT
            with self.state.settings.ignoring_reads() if reads_project else nullcontext():
                answer = await found[0].handler(request, *found[1])
        except NodeError as error:
            answer = error_response(error)
        if isinstance(answer, HijackResponse):
            return answer
        return replace(answer, headers={**ENGINE_HEADERS, **answer.headers})

    @route("HEAD", "/_ping")
    @route("GET", *_PROBES, "/system/df", "/plugins", "/images/search", "/distribution/{name}/json")
    @route("POST", "/auth")
    async def pass_to_home(self, request: Request, *_: str) -> Answer:
        """Pass on a request that changes nothing."""
        return await self.state.hosts.send(self.state.home, request)

    @route("POST", "/networks/prune", "/images/prune", "/build/prune")
    async def prune(self, _request: Request) -> Answer:
        """Remove nothing: the next run of the tests needs all of it, and it ends with the cluster."""
        return json_response({"SpaceReclaimed": 0})

    async def set_paused(self, *, is_paused: bool) -> None:
        """Stop or continue the tests that run in containers."""
        await self._signal_execs(signal.SIGSTOP if is_paused else signal.SIGCONT)
        action: api.containers.Action = "pause" if is_paused else "unpause"
        await self._send_to_own_containers(partial(api.containers.change_state, action=action))

    async def end_run(self) -> None:
        """End the containers and execs of a run of the tests, and show the next run a running project."""
        state = self.state
        await self._signal_execs(signal.SIGKILL)
        await self._end_orphans_of_execs()
        await self._send_to_own_containers(partial(api.containers.remove, force=True, volumes=True))
        for network in state.run.networks:
            with suppress(Unavailable):
                await state.hosts.send(state.home, request_for(api.networks.remove(network)))
        await self.changer.finish_removals()
        async with self.changer.at_rest():
            state.run.is_over.set()
            state.run = TestRun(Handles(state.settings.project))

    async def _end_orphans_of_execs(self) -> None:
        """End what execs have left running in the containers whose last stop Shoal leaves out."""
        run, hosts = self.state.run, self.state.hosts
        if not (run.changes.waiting_stops and run.execs):
            return
        execs = [await hosts.get(host, api.execs.inspect(identity)) for identity, host in run.execs.items()]
        detached = {shown.pid for shown in execs if shown and shown.running} - {0}
        for container in run.changes.waiting_stops:
            if top := await hosts.get(run.handles.hosts[container], api.containers.top(container)):
                for process in (int(row[top.titles.index("PID")]) for row in top.processes or ()):
                    with suppress(OSError):  # it has just ended
                        if os.getsid(process) in detached or _is_of_tests(process):
                            os.kill(process, signal.SIGKILL)

    async def _signal_execs(self, number: int) -> None:
        run = self.state.run
        for identity in list(run.service_execs.by_id):
            shown = await self.state.hosts.get(run.execs[identity], api.execs.inspect(identity))
            if shown and shown.running and shown.pid:
                with suppress(ProcessLookupError):  # it has just ended
                    os.killpg(shown.pid, number)  # an exec leads a session of its own

    async def _send_to_own_containers(self, call_for: Callable[[str], api.Call[None]]) -> None:
        async def send(identity: str, host: str) -> None:
            with suppress(Unavailable):  # the container has ended with its host
                await self.state.hosts.send(host, request_for(call_for(identity)))

        await asyncio.gather(*(send(*placed) for placed in self.state.run.containers.items()))


def _is_of_tests(process: int) -> bool:
    return OUTSIDE_SETTING.encode() in Path(f"/proc/{process}/environ").read_bytes().split(b"\0")


@asynccontextmanager
async def serving(
    socket: Path, sockets: Mapping[str, Path], settings: EngineSettings
) -> AsyncIterator[ProjectEngine]:
    """Serve the tests at ``socket``, for a project on the hosts with these ``sockets``. Raises OSError."""
    hosts = Hosts(sockets)
    engine = ProjectEngine(hosts, settings, socket)
    server = HttpServer(engine, socket, names_clients=True)
    try:
        await server.start()
        yield engine
    finally:
        await server.stop()
        await engine.end_run()
        await hosts.close()
