"""Containers, their programs and execs, and images, in memory."""

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from typing import Any

import msgspec

from shoal.node.containers.defaults import validate_container_options, with_image_defaults
from shoal.node.containers.mounts import requested_mounts
from shoal.node.containers.resources import apply_update
from shoal.node.errors import Conflict, Failed, InvalidParameter, NotFound, NotModified
from shoal.node.images.images import Images
from shoal.node.model.container import (
    ContainerExit,
    ContainerRecord,
    ContainerResourceUsage,
    ContainerSpec,
    DockerTopRow,
    ExecRecord,
    ExecSpec,
    RestartPolicy,
    WaitCondition,
)
from shoal.node.model.ids import random_local_object_id
from shoal.node.model.network import EndpointRecord, EndpointSpec
from shoal.node.model.output import STDOUT, DockerAttachOptions, DockerLogsOptions, Output
from shoal.node.model.times import format_rfc3339, parse_rfc3339
from shoal.node.networks.validate_endpoint import check_endpoints
from shoal.node.programs.archive import InMemoryContainerFileSystem
from tests.node.api.memory import Life, MemoryNetworks, Node, find_container
from tests.node.api.memory_programs import COMMANDS, Console, Program, Reader
from tests.node.api.memory_volumes import MemoryVolumes


class MemoryContainers:
    """See node/api/backend.py: Containers."""

    def __init__(self, node: Node, networks: MemoryNetworks, images: Images, volumes: MemoryVolumes) -> None:
        self._node = node
        self._volumes = volumes
        self._networks = networks
        self._images = images

    def list(self) -> Sequence[ContainerRecord]:
        return sorted(self._node.containers.values(), key=lambda c: c.created, reverse=True)

    def find(self, term: str) -> ContainerRecord:
        return find_container(self._node, term)

    def endpoints_by_network(self, container: ContainerRecord) -> Mapping[str, EndpointRecord]:
        return self._node.life(container).endpoints

    async def create(self, name: str, spec: ContainerSpec) -> tuple[str, Sequence[str]]:
        validate_container_options(spec)
        image = self._images.find(spec.image)
        arguments = spec.command or (
            ("sleep", "1000") if image.container_defaults.entrypoint else image.container_defaults.command
        )
        spec = with_image_defaults(spec, image.container_defaults)
        name = name.removeprefix("/") or f"nameless_{len(self._node.containers)}"
        for other in self._node.containers.values():
            if other.name == name:
                raise Conflict(
                    f'Conflict. The container name "/{name}" is already in use by container "{other.id}". '
                    "You have to remove (or rename) that container to be able to reuse that name."
                )
        mode = "bridge" if spec.network_mode == "default" else spec.network_mode
        specs = {"bridge" if n == "default" else n: wanted for n, wanted in spec.endpoints.items()}
        known = {network.name: network for network in self._networks.list()}
        check_endpoints((known.get(name), name, wanted) for name, wanted in specs.items())
        networks = {} if mode.startswith("container:") else {mode: EndpointSpec(), **specs}
        mounts = self._volumes.mounts(requested_mounts(spec, self.find))
        container = ContainerRecord(
            id=random_local_object_id(self._node.rng),
            name=name,
            created=format_rfc3339(self._node.clock.wall()),
            spec=spec,
            image_id=image.id,
            arguments=arguments,
            networks=networks,
            mounts=mounts,
        )
        self._node.containers[container.id] = container
        self._node.emit(container, "create")
        return container.id, ()

    async def start(self, term: str) -> None:
        container = self.find(term)
        life = self._node.life(container)
        if container.state.status == "paused":
            raise Conflict("cannot start a paused container, try unpause instead")
        if life.program is not None:
            raise NotModified("it runs")
        try:
            self._begin(container, life)
        except (InvalidParameter, NotFound) as error:
            self._node.change(container, error=str(error), exit_code=127)
            life.console.end()  # who waits for an exit waits on: nothing has run
            if container.spec.auto_remove:
                self._forget(container)
            raise

    def _begin(self, container: ContainerRecord, life: Life) -> None:
        if container.arguments[0] not in COMMANDS:
            raise InvalidParameter(
                "failed to create task for container: failed to create shim task: OCI runtime create failed: "
                f'runc create failed: unable to start container process: exec: "{container.arguments[0]}": '
                "executable file not found in $PATH"
            )
        for name, spec in container.networks.items():
            try:
                network = self._networks.find(name)
            except NotFound as error:
                life.endpoints.clear()
                raise NotFound(f"failed to set up container networking: {error}") from None
            life.endpoints[network.name] = self._networks.endpoint(network, container, spec)
        life.program = Program(container.arguments, life.console)
        now = format_rfc3339(self._node.clock.wall())
        running = self._node.change(container, status="running", pid=4242, started=now, exit_code=0, error="")
        self._node.emit(running, "start")
        life.started.set()
        self._node.spawn(self._watch(container, life, life.program))

    async def _watch(self, container: ContainerRecord, life: Life, program: Program) -> None:
        code = await program.wait()
        life.program = None
        life.endpoints.clear()
        life.started.clear()
        now = format_rfc3339(self._node.clock.wall())
        self._node.change(container, status="exited", exit_code=code, pid=0, finished=now)
        self._node.emit(container, "die", exitCode=str(code))
        life.console.end()
        life.emit(ContainerExit(code), "next-exit", "not-running")
        if container.spec.auto_remove:
            self._forget(container)

    def _forget(self, container: ContainerRecord, *, volumes: bool = True) -> None:
        code = self._node.containers.pop(container.id).state.exit_code
        if volumes:
            self._volumes.remove_anonymous(container)
        life = self._node.lives.pop(container.id, None)
        self._node.emit(container, "destroy")
        if life is not None:
            life.console.end()
            life.emit(ContainerExit(code), "removed", "next-exit", "not-running")

    async def stop(self, term: str, *, timeout_s: int | None, signal: int | None) -> None:
        container = self.find(term)
        await self._end(container, signal or 15)
        self._node.emit(container, "stop")

    async def _end(self, container: ContainerRecord, signal: int) -> None:
        life = self._node.life(container)
        if life.program is None:
            raise NotModified("it does not run")
        ended: asyncio.Future[ContainerExit] = asyncio.get_running_loop().create_future()
        life.waiting[ended] = "next-exit"
        life.program.kill(signal)
        await ended

    async def restart(self, term: str, *, timeout_s: int | None, signal: int | None) -> None:
        container = self.find(term)
        if self._node.life(container).program is not None:
            await self._end(container, signal or 15)
        await self.start(container.id)
        self._node.emit(container, "restart")

    async def kill(self, term: str, signal: int) -> None:
        container = self.find(term)
        program = self._node.life(container).program
        if program is None:
            raise Conflict(f"container {container.id} is not running")
        self._node.emit(container, "kill", signal=str(signal))
        program.kill(signal)

    async def pause(self, term: str) -> None:
        self._node.change(self.find(term), status="paused")

    async def unpause(self, term: str) -> None:
        self._node.change(self.find(term), status="running")

    async def rename(self, term: str, name: str) -> None:
        container = self.find(term)
        self._node.containers[container.id] = msgspec.structs.replace(container, name=name)
        self._node.emit(container, "rename", oldName=f"/{container.name}")

    async def update(
        self, term: str, limits: Mapping[str, Any], restart: RestartPolicy | None
    ) -> Sequence[str]:
        container = self.find(term)
        self._node.containers[container.id] = apply_update(container, limits, restart)
        return ()

    async def remove(self, term: str, *, force: bool, volumes: bool = False, link: bool = False) -> None:
        if link:
            raise Failed("Conflict, cannot remove the default link name of the container")
        container = self.find(term)
        if self._node.life(container).program is not None:
            if not force:
                raise Conflict(
                    f'cannot remove container "{container.name}": container is running: '
                    "stop the container before removing or force remove"
                )
            await self._end(container, 9)
        if container.id in self._node.containers:
            self._forget(container, volumes=volumes)


class MemoryTerminal:
    """A program's input and output (node/api/backend.py: Terminal)."""

    def __init__(self, reader: Reader, life: Life | None, program: Program | None) -> None:
        self._reader = reader
        self._life = life
        self._program = program

    def __aiter__(self) -> AsyncIterator[Output]:
        return self._reader.__aiter__()

    def close(self) -> None:
        self._reader.close()

    def _target(self) -> Program | None:
        return self._life.program if self._life is not None else self._program

    async def write(self, data: bytes) -> None:
        if self._life is not None:
            await self._life.started.wait()
        if (program := self._target()) is not None:
            program.stdin.put_nowait(data)

    def close_stdin(self) -> None:
        if (program := self._target()) is not None:
            program.stdin.put_nowait(None)


class MemoryPrograms:
    """See node/api/backend.py: Programs."""

    def __init__(self, node: Node) -> None:
        self._node = node

    def _find(self, term: str) -> tuple[ContainerRecord, Life]:
        container = find_container(self._node, term)
        return container, self._node.life(container)

    def wait_for_exit(self, term: str, condition: WaitCondition) -> asyncio.Future[ContainerExit]:
        container, life = self._find(term)
        future: asyncio.Future[ContainerExit] = asyncio.get_running_loop().create_future()
        if condition == "not-running" and life.program is None:
            future.set_result(ContainerExit(container.state.exit_code, container.state.error))
        else:
            life.waiting[future] = condition
            future.add_done_callback(lambda done: life.waiting.pop(done, None))
        return future

    async def find_container_after_restart(self, term: str) -> ContainerRecord:
        return self._find(term)[0]

    def attach(self, term: str, spec: DockerAttachOptions) -> MemoryTerminal:
        container, life = self._find(term)
        self._node.emit(container, "attach")
        past = list(life.console.log) if spec.logs else []
        return MemoryTerminal(life.console.read(past, live=spec.stream), life, None)

    def open_log_reader(self, term: str, spec: DockerLogsOptions) -> Reader:
        _, life = self._find(term)
        wanted = [
            output
            for output in life.console.log
            if (spec.stdout if output.stream == STDOUT else spec.stderr)
            and parse_rfc3339(output.time) >= spec.since_s
            and (not spec.until_s or parse_rfc3339(output.time) <= spec.until_s)
        ]
        wanted = wanted if spec.tail is None else wanted[len(wanted) - min(spec.tail, len(wanted)) :]
        return life.console.read(wanted, live=spec.follow and life.program is not None)

    def resize_terminal(self, term: str, height: int, width: int) -> None:
        container, life = self._find(term)
        if life.program is None:
            raise Conflict(f"container {container.id} is not running")
        life.program.size = (height, width)

    async def list_processes(self, term: str) -> Sequence[DockerTopRow]:
        container, life = self._find(term)
        if life.program is None:
            raise Conflict(f"container {container.id} is not running")
        command = " ".join(container.arguments)
        return [DockerTopRow(user="root", pid=4242, parent=1, started_s=0.0, command=command)]

    def container_file_system(self, term: str) -> InMemoryContainerFileSystem:
        return self._find(term)[1].files

    def emit_file_access_event(self, term: str, action: str) -> None:
        self._node.emit(self._find(term)[0], action)

    def health_status(self, container: ContainerRecord) -> None:
        """No program here is checked."""

    async def resource_usage(self, term: str) -> ContainerResourceUsage | None:
        _, life = self._find(term)
        return None if life.program is None else ContainerResourceUsage(1, ())


class MemoryExecs:
    """See node/api/backend.py: Execs."""

    def __init__(self, node: Node) -> None:
        self._node = node

    def find(self, identity: str) -> ExecRecord:
        if identity not in self._node.execs:
            raise NotFound(f"No such exec instance: {identity}")
        return self._node.execs[identity]

    def unfinished_ids(self, container: str) -> list[str]:
        execs = self._node.execs.values()
        return [
            execution.id
            for execution in execs
            if execution.container == container and execution.exit_code is None
        ]

    async def create(self, term: str, spec: ExecSpec) -> str:
        container = find_container(self._node, term)
        if self._node.life(container).program is None:
            raise Conflict(f"container {container.id} is not running")
        record = ExecRecord(id=random_local_object_id(self._node.rng), container=container.id, spec=spec)
        self._node.execs[record.id] = record
        self._node.emit(container, f"exec_create: {' '.join(spec.command)}", execID=record.id)
        return record.id

    async def start(self, identity: str, *, console_size: tuple[int, int]) -> MemoryTerminal:
        record = self.find(identity)
        if record.running or record.exit_code is not None:
            raise Conflict(f"exec command {identity} has already run")
        console = Console(self._node.clock, tty=record.spec.tty)
        reader = console.read([], live=True)
        if record.spec.command[0] not in COMMANDS:
            self._change(identity, exit_code=127)
            raise InvalidParameter(
                "OCI runtime exec failed: exec failed: unable to start container process: exec: "
                f'"{record.spec.command[0]}": executable file not found in $PATH'
            )
        program = self._node.exec_programs[identity] = Program(record.spec.command, console)
        self._change(identity, running=True, pid=77)
        self._node.spawn(self._watch(identity, program))
        return MemoryTerminal(reader, None, program)

    async def _watch(self, identity: str, program: Program) -> None:
        code = await program.wait()
        self._node.exec_programs.pop(identity, None)
        self._change(identity, running=False, exit_code=code, pid=0)
        program.console.end()

    def _change(self, identity: str, **fields: object) -> None:
        self._node.execs[identity] = msgspec.structs.replace(self._node.execs[identity], **fields)

    def resize_terminal(self, identity: str, height: int, width: int) -> None:
        self.find(identity)
        if identity in self._node.exec_programs:
            self._node.exec_programs[identity].size = (height, width)
