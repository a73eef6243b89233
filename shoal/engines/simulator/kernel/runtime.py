"""Runs the programs of simulated containers: stub programs, and users' Python on virtual time."""

import os
import random
import stat
import sys
from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from weakref import WeakKeyDictionary

from shoal.engines.simulator.kernel.call_server import SyscallServer
from shoal.engines.simulator.kernel.container_files import file_system_from_real_path
from shoal.engines.simulator.kernel.disk import SimulatedDisk
from shoal.engines.simulator.kernel.fork_server import StartPythonRequest, get_or_start_fork_server
from shoal.engines.simulator.kernel.private_files import is_program_folder
from shoal.node.datapath.counters import Counters
from shoal.node.errors import InvalidParameter, NodeError, Unavailable
from shoal.node.interfaces import Clock
from shoal.node.model.container import ContainerRecord
from shoal.node.model.mount import MountPoint
from shoal.node.programs.archive import InMemoryContainerFileSystem
from shoal.node.programs.files import InMemoryFileSystem
from shoal.node.programs.process import Process
from shoal.node.programs.simulated_runtime import SimulatedRuntime
from shoal.node.runtime.catalogue import Image
from shoal.testbed.computing import ComputingLog

TIMEOUT_S = 20.0
"""How long a program may compute without waiting, in real seconds."""
IMAGE = "python"
NO_IPV4 = "shoal: Python programs in a simulation have no IPv6: give one of the container's networks IPv4\n"
NOT_STARTED_CODE = 126


class VirtualTimeRuntime(SimulatedRuntime):
    """A Runtime that runs containers of the image "python" with the user's interpreter, on virtual time."""

    def __init__(  # noqa: PLR0913 - as every runtime
        self,
        clock: Clock,
        rng: random.Random,
        counters: Counters,
        bug: Callable[[str, Exception], None],
        *,
        disk: SimulatedDisk,
        computing: ComputingLog | None = None,
        python: Path | None = None,
        aborted: Callable[[str, str], None] = lambda _container, _reason: None,
        report_gap: Callable[[ContainerRecord, str, str], None] = lambda *_: None,
        bind_source: Callable[[MountPoint], str] = lambda mount: mount.source,
    ) -> None:
        """Create a runtime that runs programs with ``python``, which defaults to Shoal's own interpreter.

        If a container's main program crashes or exceeds a limit of the simulation, the callback ``aborted``
        receives the container's ID and the reason. ``bind_source`` returns the path that a bind mount shows.
        """
        self._aborted, self._bind_source = aborted, bind_source
        super().__init__(clock, rng, counters, bug, {"python": self._run_python, "python3": self._run_python})
        self.report_gap = report_gap
        self._interpreter = str(python or sys.executable)
        self._disk, self._computing = disk, computing or ComputingLog()
        self._seed = rng.getrandbits(64)
        self._starts: Counter[str] = Counter()
        self._containers: WeakKeyDictionary[InMemoryFileSystem, ContainerRecord] = WeakKeyDictionary()

    async def unavailable_error(self, image: Image, mounts: Sequence[MountPoint]) -> NodeError | None:
        """Return an error if a container with this image and these mounts cannot run, or None if it can.

        For the image "python", problems are raised rather than returned: Unavailable if this machine cannot
        create jails, and InvalidParameter if a mount's source is missing or unreadable. As a side effect,
        this method makes readable copies of any program files that only root can read.
        """
        if image.name != IMAGE:
            return await super().unavailable_error(image, mounts)
        require_jail_support(self._interpreter)
        _check_bind_sources(mounts)
        for mount in mounts:
            if mount.type == "bind" and is_program_folder(mount.destination, mount.read_only):
                self._disk.copy_root_only_files(mount.source, get_or_start_fork_server(self._interpreter))
        return None

    def container_file_system(self, container: ContainerRecord, image: Image) -> InMemoryContainerFileSystem:
        files = super().container_file_system(container, image)
        self._containers[files] = container
        if self._disk.has_container_files(container):
            self._disk.move_files_to_disk(
                container, files, get_or_start_fork_server(self._interpreter), self._clock.wall
            )
        return files

    def file_system_for_mount(self, mount: MountPoint) -> InMemoryFileSystem:
        if mount.type != "bind":
            return super().file_system_for_mount(mount)
        source = self._bind_source(mount)
        if source != mount.source and is_program_folder(mount.destination, mount.read_only):
            self._disk.copy_root_only_files(source, get_or_start_fork_server(self._interpreter))
        return file_system_from_real_path(Path(source))

    def _next_seed_for_process(self, process: Process) -> str:
        """Return the random seed for a Python process that is about to start.

        The seed does not depend on other containers or on earlier faults. So the shrinker can remove them
        from a failing scenario without changing the random numbers of this process.
        """
        now = round(process.clock.now(), 1)
        name = f"{self._containers[process.userland.files].name}/{' '.join(process.arguments)}/{now:g}"
        self._starts[name] += 1
        return f"{self._seed}/{name}/{self._starts[name]}"

    async def _run_python(self, process: Process) -> int:
        """Run `python [OPTION ...] FILE | -m MODULE | -c CODE [ARGUMENT ...]` under the shim."""
        server, files = get_or_start_fork_server(self._interpreter), process.userland.files
        if _has_only_ipv6(process):
            process.stderr.write(NO_IPV4)
            return NOT_STARTED_CODE
        try:
            for mount in self._containers[files].mounts:
                if self._disk.has_root_only_file_copies(mount.source):  # the originals may have changed
                    self._disk.copy_root_only_files(mount.source, server)
        except InvalidParameter as refusal:
            process.stderr.write(f"shoal: {refusal}\n")
            return NOT_STARTED_CODE
        root, bind_mounts = self._disk.move_files_to_disk(
            self._containers[files], files, server, self._clock.wall
        )
        disk_fault = partial(self._disk.combined_fault_for, self._containers[files].name)
        watch = self._disk.watch_data_folders(self._containers[files])
        description = StartPythonRequest(
            arguments=process.arguments[1:],
            environment=dict(process.environment),
            directory=process.working_directory,
            hostname=process.userland.hostname,
            seed=self._next_seed_for_process(process),
            now=process.clock.now(),
            wall=process.clock.wall(),
            jail={"root": root, "hostname": process.userland.hostname, "mounts": bind_mounts},
            is_terminal=process.tty,
            disk_error=disk_fault().error,
            data_folders=list(watch.volumes),
        )
        running = server.start(description, TIMEOUT_S)
        program = SyscallServer(
            process, running, self._disk.inodes, disk_fault, _data_folders=watch, _computing=self._computing
        )
        code = await program.serve_until_exit()
        if program.aborted and not _is_started_by_docker_exec(
            process
        ):  # the caller of an exec sees its exit code
            self._aborted(self._containers[files].id, program.aborted)
        return code


def _has_only_ipv6(process: Process) -> bool:
    links = (
        interface for interface in process.sandbox.stack.interfaces.values() if interface.transmit is not None
    )
    return {len(own.address) for link in links for own in link.addresses} == {16}


def _is_started_by_docker_exec(process: Process) -> bool:
    """Return whether a process descends from `docker exec` or a health check, rather than from PID 1."""
    entry = process.userland.processes.get(process.pid)
    while entry is not None and entry.parent:
        entry = process.userland.processes.get(entry.parent)
    return entry is not None and entry.pid != 1


def require_jail_support(python: str) -> None:
    """Raise Unavailable if this machine permits no jails, and Failed if the interpreter does not start.

    Without a jail, a program would read and write the machine's files in place of its container's.
    """
    if reason := get_or_start_fork_server(python).missing.get("files"):
        raise Unavailable(
            f"Python programs in a simulation need jails, and this machine permits none: {reason}"
        )


def _check_bind_sources(mounts: Sequence[MountPoint]) -> None:
    """Raise InvalidParameter if the source of a bind mount does not exist, or programs cannot read it."""
    for mount in [mount for mount in mounts if mount.type == "bind"]:
        source, is_copied = Path(mount.source), is_program_folder(mount.destination, mount.read_only)
        if not source.exists():
            raise InvalidParameter(
                f'invalid mount config for type "bind": bind source path does not exist: {source}'
            )
        if os.geteuid() == 0 and not is_copied and not source.stat().st_mode & stat.S_IROTH:
            raise InvalidParameter(
                f"you are root, but programs in a simulation are not, and cannot read {source}: "
                f"chmod o+rX {source}"
            )
