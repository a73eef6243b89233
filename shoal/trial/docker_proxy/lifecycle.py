"""Serves the routes that start, stop and remove containers. changes.py does it for those of the project."""

import asyncio
from dataclasses import replace

from shoal.docker import api
from shoal.docker.api.forwarding import request_for
from shoal.docker.compose.idle import may_end
from shoal.node.api import filters
from shoal.node.api.http import Answer, Request, Response, json_response
from shoal.node.api.router import route
from shoal.node.errors import Conflict
from shoal.trial.docker_proxy.changes import ProjectChanger
from shoal.trial.docker_proxy.command_lines import STOPPING_VERBS, Client, read_client
from shoal.trial.docker_proxy.events import EventRoutes
from shoal.trial.docker_proxy.handles import Handle
from shoal.trial.docker_proxy.state import EngineState

_SIGKILL = ("", "KILL", "9")


class LifecycleRoutes:
    """The routes that change whether a container runs or exists."""

    def __init__(self, state: EngineState, events: EventRoutes, changer: ProjectChanger) -> None:
        self._state, self._hosts, self._events, self._changer = state, state.hosts, events, changer

    @route("POST", "/containers/{id}/start")
    async def start_container(self, request: Request, term: str) -> Answer:
        """Start a container. A service that the tests have not stopped only shows its state again."""
        await self._notice_prepared_mounts()
        await self._state.require_right_project()
        handle, host, request = await self._state.locate(request, term)
        await self._changer.before_use()
        if handle is None:
            return await self._hosts.send(host, request)
        await self._start(handle, request)
        return Response(204)

    async def _notice_prepared_mounts(self) -> None:
        """Ask for a new start if the tests write a mounted file, such as settings, before `up`."""
        settings, run = self._state.settings, self._state.run
        if run.changes.started or not settings.declarations.may_lack_prepared_files:
            return
        if settings.have_tests_called(run.changes.began):  # a service may have written it for them
            return
        if reason := await asyncio.to_thread(settings.find_written_mount, run.began):
            settings.declarations.start_with_prepared_files(reason)

    async def _start(self, handle: Handle, request: Request) -> None:
        changes = self._state.run.changes
        is_repeated, changes.latest_starter = handle.container in changes.started, request.client_pid
        changes.started.add(handle.container)
        is_real = handle.container in changes.down
        ended = None if is_real else await self._start_if_failed(handle)
        was_running = handle.status == "running"
        if handle.status == "exited":
            handle.stopped = asyncio.Event()
        handle.status, handle.exit_code = "running", 0
        if is_real or (is_repeated and ended == 0):  # a job runs at each start, and Shoal has made the first
            await self._changer.start(handle.container)
        elif not was_running or ended is not None:
            self._events.emit(handle, "start")
            if ended is not None:
                self._events.emit(handle, "die", exitCode=str(ended))

    async def _start_if_failed(self, handle: Handle) -> int | None:
        """Start a service that has failed before any fault. Return the exit code of one that stays ended."""
        state, declarations = self._state, self._state.settings.declarations
        real = await self._hosts.get(handle.host, api.containers.inspect(handle.container).whole())
        if real is None or (shown := state.hiding_faults(handle.container, real["State"]))["Running"]:
            return None
        # It may have lacked what the tests prepare. A job that they have repeated may have met a fault.
        if shown["ExitCode"] and (state.first_fault_at is None or handle.container in state.jobs):
            await self._hosts.send(handle.host, request_for(api.containers.start(handle.container)))
            return None
        if not declarations.is_fixed and may_end(declarations.latest.model, handle.service):
            declarations.leave_to_tests(handle.service)
            raise await state.error_after_restart()
        return int(shown["ExitCode"])

    @route("POST", "/containers/{id}/stop", "/containers/{id}/kill")
    async def stop_container(self, request: Request, term: str) -> Answer:
        """Stop a container, or send it a signal."""
        handle, host, request = await self._state.locate(request, term)
        if handle is None:
            return await self._hosts.send(host, request)
        signal = request.query_value("signal").upper().removeprefix("SIG")
        if request.path.endswith("/kill") and signal not in _SIGKILL:
            await self._changer.signal(handle.container, request)
        else:
            await self._stop(handle, request)
        return Response(204)

    async def _stop(self, handle: Handle, request: Request) -> None:
        if handle.status == "running":
            handle.status = "exited"
            client = read_client(request.client_pid)
            if self._is_stop_of_all(client, request.client_pid, handle.service):
                await self._changer.stop_with_project(handle.container, request)
            elif not client.only_takes_over:
                await self._changer.stop(handle.container, request)
            self._events.emit(handle, "die", exitCode=str(handle.exit_code))
            self._events.emit(handle, "stop")
        handle.stopped.set()

    def _is_stop_of_all(self, client: Client, process: int, service: str) -> bool:
        """Return whether a service stops along with the project, as at the start or end of many scripts."""
        if client.verb == "up":  # it stops what it replaces, and what it has started if it stays attached
            return not client.only_takes_over or process == self._state.run.changes.latest_starter
        return client.verb in STOPPING_VERBS and service not in client.arguments

    @route("POST", "/containers/{id}/restart")
    async def restart_container(self, request: Request, term: str) -> Answer:
        """Stop a container, and start it."""
        handle, host, request = await self._state.locate(request, term)
        await self._changer.before_use()
        if handle is None:
            return await self._hosts.send(host, request)
        await self._stop(handle, replace(request, path=f"/containers/{handle.container}/stop"))
        await self._start(handle, request)
        return Response(204)

    @route("DELETE", "/containers/{id}")
    async def remove_container(self, request: Request, term: str) -> Answer:
        """Remove a container."""
        handle, host, request = await self._state.locate(request, term)
        if handle is None:
            return await self._hosts.send(host, request)
        if handle.status == "running" and not request.query_bool("force"):
            real = await self._hosts.get(host, api.containers.inspect(handle.container))
            if real and real.state.running:
                raise Conflict(f'cannot remove container "{handle.name}": container is running')
        await self._remove(handle, request)
        return Response(204)

    async def _remove(self, handle: Handle, request: Request) -> None:
        run, client = self._state.run, read_client(request.client_pid)
        kill = replace(
            request_for(api.containers.change_state(handle.container, "kill")), client_pid=request.client_pid
        )
        await self._stop(handle, kill)
        has_successor = run.handles.has_successor(handle)
        if not client.only_takes_over:
            run.changes.removed[handle.container] = has_successor and not client.renews_anonymous_volumes
        elif handle.number > 1 and not has_successor:  # `up` scales the service down
            await self._changer.stop(handle.container, kill)
        run.handles.all.remove(handle)
        self._events.emit(handle, "destroy")

    @route("POST", "/containers/prune")
    async def prune_containers(self, request: Request) -> Answer:
        """Remove the services that the tests have stopped. Their own containers end with their run."""
        wanted, project = filters.parse(request.query_value("filters")), self._state.project_name
        unused = [
            handle
            for handle in self._state.run.handles.all
            if handle.status != "running" and filters.matches_labels(wanted, handle.labels_in(project, {}))
        ]
        for handle in unused:
            await self._remove(handle, request)
        return json_response({"ContainersDeleted": [handle.id for handle in unused], "SpaceReclaimed": 0})

    @route("POST", *(f"/containers/{{id}}/{verb}" for verb in ("pause", "unpause", "update")))
    async def change_container(self, request: Request, term: str) -> Answer:
        """Change a container of the tests."""
        handle, host, request = await self._state.locate(request, term)
        if handle is not None:
            raise self._state.refusal(
                f"{request.path.rpartition('/')[2]} {handle.service}",
                "that would get in the way of its experiments: leave out the tests that do it",
            )
        return await self._hosts.send(host, request)
