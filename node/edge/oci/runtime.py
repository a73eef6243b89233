"""Runs real programs in containers with crun.

To start a container, the runtime mounts its files, writes its config.json, and has the keeper run crun in the
network namespace of the container's sandbox.
"""

import asyncio
import contextlib
import json
import math
import random
from base64 import b64encode
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from shoal.system.advice.borrowed_packages import (
    describe_borrowed_packages,
    is_environment_made_for_shoal,
    remedy_for_cluster,
)

from ...builtin_images.root_trees import MountableRootFileSystem, RootFileSystemProvider
from ...chaos.clock import FaultyClock
from ...datapath.counters import Counters
from ...errors import Failed, InvalidParameter, NodeError, TimedOut, Unavailable
from ...host_kernel.parts import HostParts
from ...interfaces import Clock
from ...keeper.clocks import kernel_supports_clock_faults
from ...keeper.mounts import MountRequestHandlers, MountSource
from ...keeper.own_id import OwnId, of_container
from ...keeper.requests import FileRequestHandlers, ProgramRequestHandlers
from ...model.advice import Advice
from ...model.container import ContainerRecord, ContainerSpec
from ...model.gaps import Gap
from ...model.ids import short
from ...model.mount import NAMESPACES, MountPoint
from ...model.status import FastPathStatus
from ...runtime import users
from ...runtime.catalogue import Image, image_of_container
from ...runtime.runtime import Limit, MachineLimitation, MemoryOnlyFile, ProgramSpec
from ...stack.sandbox import Sandbox
from ...tasks import start_task
from ..keeper_client.connection import KeeperClient, KeeperError
from ..keeper_client.files import write
from ..keeper_client.scopes import expected_cgroup_controllers
from ..keeper_client.traffic import read_fast_path_status, start_keeper
from ..netns.host_admins import HostNetworkAdmins
from ..netns.host_network import HostNetworkModeSandbox
from ..netns.sandbox import NetworkNamespaceSandbox
from . import bundle, clocks, limitations
from .bind_sources import BindMountChecker, redirect_dev_shm
from .disks import DataFolderFuseMounter
from .files import RealContainerFiles, VolumeDirectoryManager
from .host_files import NO_NAMESPACES, EmulatedHostFileProvider, resolve_host_paths
from .machine import MachineProperties
from .out_folder import prepare_out_folder
from .own_id import OwnIdChooser, names_own_uid, tree_for_container
from .settings import cgroup_limits
from .supported import describe_withheld_capabilities, drop_unsupported_options, gaps_of_options
from .task import RealContainerProcess

PAUSE_S = 5.0
"""How long a failure to start the keeper is cached, because each attempt is slow."""


class CrunRuntime:
    """Implements Runtime (node/runtime/runtime.py) with crun. The keeper starts on first use."""

    name = "crun"
    security_options: Sequence[str] = ("name=seccomp,profile=builtin", "name=userns")

    def __init__(
        self,
        directory: Path,
        cache: Path,
        python: Path | None,
        crashed: Callable[[], None] = lambda: None,
        no_fast_path: Callable[[str], None] = lambda reason: None,
    ) -> None:
        """Create the runtime of the node in ``directory``, with built-in images cached in ``cache``.

        ``python`` is the interpreter for the image "python". ``crashed`` is called when the keeper has died,
        and all containers with it. ``no_fast_path`` is called with the reason if the fast path is
        unavailable.
        """
        self._no_fast_path = no_fast_path
        self._crashed = crashed
        self._directory = directory
        self._python = python
        self.trees = RootFileSystemProvider(cache, python)
        self._keeper: KeeperClient | None = None
        self._machine = replace(MachineProperties.current(), controllers=tuple(expected_cgroup_controllers()))
        self._starting = asyncio.Lock()
        self._failure: Unavailable | None = None
        self._next_try_s = 0.0
        self._host_network: HostNetworkModeSandbox | None = None
        self._watched = DataFolderFuseMounter(directory)
        self.volumes = VolumeDirectoryManager(self.get_or_start_keeper, self._watched)
        self._bind_sources = BindMountChecker(directory, Path.home())
        self.is_durable = False
        """Whether the files that containers sync outside their volumes must survive a power failure."""
        self.host_files: EmulatedHostFileProvider | None = None
        """Makes the host's own files for containers. The node sets it when its Engine API exists."""

    def set_node_dependencies(
        self,
        clock: Clock,
        rng: random.Random,
        counters: Counters,
        host: HostParts | None = None,
    ) -> CrunRuntime:
        """Give this runtime the node's clock, random generator and traffic counters; return the runtime.

        Without ``host``, there is no fast path, and no container can change the host network.
        """
        self._clock, self._rng, self._counters = clock, rng, counters
        self._host = host
        self._admins = HostNetworkAdmins(host) if host else None
        return self

    def mark_unavailable(self, reason: str) -> None:
        """Disable this runtime: every attempt to use the keeper raises Unavailable with ``reason``."""
        self._failure, self._next_try_s = Unavailable(reason), math.inf

    async def get_or_start_keeper(self) -> KeeperClient:
        """Return the client for the node's keeper, starting the keeper if it is not running.

        Raises Unavailable, with an explanation, if the keeper cannot start on this machine.
        """
        async with self._starting:
            if self._keeper is not None and not self._keeper.is_closed:
                return self._keeper
            if self._failure is not None and self._clock.now() < self._next_try_s:
                raise self._failure
            try:
                self._keeper = await start_keeper(
                    self._directory, self._clock, self._counters, self._host, self._no_fast_path
                )
                controllers = await self._keeper.run_request(ProgramRequestHandlers.controllers)
                self._machine = replace(self._machine, controllers=tuple(controllers))
            except Unavailable as error:
                if self._keeper is not None:
                    self._keeper.close()
                self._failure, self._next_try_s = error, self._clock.now() + PAUSE_S
                raise
            self._keeper.crash_listeners.append(self._crashed)
            return self._keeper

    @property
    def has_keeper(self) -> bool:
        """Whether the keeper is running."""
        return self._keeper is not None and not self._keeper.is_closed

    def fast_path_status(self) -> FastPathStatus:
        """Return whether this node's containers can use the fast path, and why not."""
        return read_fast_path_status(self._directory, self._keeper)

    async def warnings_for(self, container: ContainerRecord) -> Sequence[str]:
        keeper, sources = await self.get_or_start_keeper(), self._bind_sources
        warnings = [
            *await self._foreign_folders(container),
            *await self._hidden_python(container),
            Advice(await self._borrowed_packages(container)),
            await OwnIdChooser(container, keeper, sources).warning(),
        ]
        if any(mount.host_path == NAMESPACES for mount in container.mounts):
            warnings.append(NO_NAMESPACES)
        if keeper.remedy and not names_own_uid(container.spec):
            warnings.append(Advice(limitations.describe_missing_ids(keeper.remedy)))
        return [*filter(None, warnings)]

    async def _foreign_folders(self, container: ContainerRecord) -> list[str]:
        mounts = self._bind_sources.mounts_of_machine(container.mounts)
        return await asyncio.to_thread(limitations.describe_foreign_folders, mounts) if mounts else []

    async def _hidden_python(self, container: ContainerRecord) -> list[str]:
        if not container.mounts:
            return []
        tree = await self.trees.for_container(image_of_container(container))
        return limitations.describe_hidden_python([bind.source for bind in tree.binds], container.mounts)

    async def _borrowed_packages(self, container: ContainerRecord) -> str:
        is_python = image_of_container(container).root_filesystem_sources.base == "python"
        if not (is_python and self._python is None and is_environment_made_for_shoal()):
            return ""
        sources = [Path(mount.source) for mount in self._bind_sources.mounts_of_machine(container.mounts)]
        return await asyncio.to_thread(
            describe_borrowed_packages, container.arguments, sources, remedy_for_cluster()
        )

    async def unavailable_error(self, image: Image, mounts: Sequence[MountPoint]) -> NodeError | None:
        try:
            keeper = await self.get_or_start_keeper()
            await self.trees.for_container(image)
        except TimedOut:
            raise  # the machine can run it, so a stub program must not take its place
        except NodeError as error:
            return error
        await self._bind_sources.check_source_paths(mounts, keeper)
        return None

    @property
    def limits(self) -> Sequence[Limit]:
        return self._machine.supported_resource_limits

    def drop_unsupported_options(self, spec: ContainerSpec) -> tuple[ContainerSpec, Sequence[str]]:
        return drop_unsupported_options(spec, self._machine)

    def gaps_of_options(self, name: str, spec: ContainerSpec) -> Iterator[Gap]:
        return gaps_of_options(name, spec.host_config, self._machine)

    def new_sandbox(self, name: str) -> Sandbox:
        directory = self.container_directory(name)
        return NetworkNamespaceSandbox(
            name, self._clock, self._rng, self._counters, self.get_or_start_keeper, directory
        )

    def host_sandbox(self, host: Sandbox, name: str) -> Sandbox:
        """Return a sandbox for network mode "host". All such containers share one network namespace."""
        if self._host_network is not None and self._host_network.is_held:
            return self._host_network.share_namespace(name)
        directory = self.container_directory(name)
        self._host_network = HostNetworkModeSandbox(
            host, name, self._rng, self._counters, self.get_or_start_keeper, directory
        )
        return self._host_network

    def container_directory(self, name: str) -> Path:
        """Return the directory of the container with this short id."""
        return self._directory / "containers" / name

    def container_file_system(self, container: ContainerRecord, image: Image) -> RealContainerFiles:
        directory = self.container_directory(short(container.id))
        tree = partial(self._tree_for, image, directory)
        return RealContainerFiles(container, directory, self.get_or_start_keeper, tree, self._watched, [])

    async def start(self, program: ProgramSpec) -> RealContainerProcess:
        keeper, name = await self.get_or_start_keeper(), short(program.container.id)
        directory = self.container_directory(name)
        files, sandbox = program.files, program.sandbox
        assert isinstance(files, RealContainerFiles), "each runtime gets the files that it has made"
        assert isinstance(sandbox, NetworkNamespaceSandbox), "each runtime gets the sandbox that it has made"

        def clean_up(_: object = None) -> None:
            files.process = 0
            keeper.oom_listeners.pop(name, None)
            keeper.missing_id_listeners.pop(name, None)
            if self.host_files is not None:
                self.host_files.close(directory)
            with contextlib.suppress(KeeperError):  # then there is nothing left to clean up
                if any(mount.name and mount.options for mount in program.container.mounts):
                    keeper.send_without_waiting(
                        MountRequestHandlers.release_sources, directory=str(directory)
                    )
                keeper.send_without_waiting(
                    ProgramRequestHandlers.clean_up, name=name, directory=str(directory)
                )

        try:
            prepared = await self._prepare_container(keeper, program, directory)
            _link_etc_files(program, directory)
            config = bundle.build_oci_config(program, prepared)
            write(directory / "config.json", json.dumps(config))
        except BaseException:
            clean_up()
            raise
        task = RealContainerProcess(keeper, name, directory, config["process"], prepared.user)
        task.ended.add_done_callback(clean_up)
        if self._admins is not None and isinstance(sandbox, HostNetworkModeSandbox):
            task.prepare_host_network = partial(self._admins.prepare, sandbox, (program, task.ended))
        keeper.oom_listeners[name] = program.on_oom_kill
        keeper.missing_id_listeners[name] = partial(limitations.on_missing_id, program, keeper.remedy)
        await task.start_program(
            ProgramRequestHandlers.run,
            program.console,
            (),
            program.container.spec.open_stdin,
            bundle=str(directory),
            network=sandbox.network,
            only_ids=[0, prepared.user.uid, prepared.user.gid] if keeper.remedy else [],
        )
        files.process = task.pid
        if kernel_supports_clock_faults() and isinstance(self._clock, FaultyClock):
            clock = self._clock.clock_for_container(program.container.name)
            task.following = start_task(
                clocks.apply_clock_faults(clock, task, keeper), "clock of a container"
            )
        return task

    async def apply_resource_limits(self, container: ContainerRecord) -> None:
        resources = cgroup_limits(container.spec.host_config, self._machine)
        if resources:
            await (await self.get_or_start_keeper()).run_request(
                ProgramRequestHandlers.limit, name=short(container.id), resources=resources
            )

    async def _prepare_container(
        self, keeper: KeeperClient, program: ProgramSpec, directory: Path
    ) -> bundle.OciConfigInputs:
        """Mount a container's root file system, prepare its mounts and secrets, and look up its user."""
        container, host = program.container, program.container.spec.host_config
        # Again, because symlinks may have changed.
        if closed := await self._bind_sources.check_source_paths(container.mounts, keeper):
            raise MachineLimitation(closed[0])
        if foreign := await self._foreign_folders(container):
            program.on_limitation(foreign[0])
        if withheld := describe_withheld_capabilities(host, self._machine):
            program.on_limitation(f"{withheld}. Run Shoal as an ordinary user")
        tree, user = await self._mount_root(keeper, program, directory)
        chooser = OwnIdChooser(container, keeper, self._bind_sources)
        if await chooser.convert_if_needed(directory, user.uid):
            tree, user = await self._mount_root(keeper, program, directory)
        elif conflict := await chooser.limitation(directory, user.uid):
            program.on_limitation(conflict)
        own_id = of_container(directory)
        user = limitations.require_existing_user(user, own_id, keeper.remedy)
        if self.host_files is not None:
            await self.host_files.create_for_container(container, directory, keeper)
        await self._watched.mount_known_data_volumes(keeper, container)
        await keeper.run_request(
            MountRequestHandlers.prepare_sources,
            directory=str(directory),
            sources=[
                _mount_source(mount)
                for mount in redirect_dev_shm(resolve_host_paths(container.mounts, directory))
                if mount.source
            ],
            is_limited=container.spec.access_limit is not None,
        )
        await self._watched.mount_data_folders(
            keeper, container
        )  # now: the files from the image count as synced
        if program.private_files:
            private = [_private_file(file, own_id) for file in program.private_files]
            await keeper.run_request(FileRequestHandlers.write_private, name=directory.name, private=private)
        init = None
        if host.get("Init"):
            init = await self.trees.init_program()
        return bundle.OciConfigInputs(
            machine=self._machine,
            tree=tree,
            directory=directory,
            user=user,
            init=init,
            own_id=own_id,
            out_folder=prepare_out_folder(container, directory, tree.layers),
        )

    async def _tree_for(self, image: Image, directory: Path) -> MountableRootFileSystem:
        tree = await self.trees.for_container(image)
        return await tree_for_container(tree, directory, await self.get_or_start_keeper())

    async def _mount_root(
        self, keeper: KeeperClient, program: ProgramSpec, directory: Path
    ) -> tuple[MountableRootFileSystem, users.User]:
        """Mount a container's root file system, and look up its user there."""
        spec, tree = program.container.spec, await self._tree_for(program.image, directory)
        found = await keeper.run_request(
            FileRequestHandlers.mount_root,
            directory=str(directory),
            layers=[str(layer) for layer in tree.layers],
            machine=tree.machine_folders_for_keeper,
            is_durable=self.is_durable and not spec.auto_remove,
        )
        groups = tuple(spec.host_config.get("GroupAdd") or ())
        try:
            return tree, users.resolve_user(spec.user, found["etc/passwd"], found["etc/group"], groups)
        except InvalidParameter as error:
            raise Failed(str(error)) from None

    async def close(self) -> None:
        """End the keeper, and all containers with it."""
        if self._keeper is not None:
            if self._admins is not None:
                self._admins.close()
            self._watched.shut_down()
            self._keeper.close()


def _link_etc_files(program: ProgramSpec, directory: Path) -> None:
    """Hard-link a container's generated /etc files to the paths that config.json mounts. Raises Failed."""
    try:
        for path in program.etc_files:
            file, link = (
                directory / "etc" / Path(path).name,
                bundle.etc_file_mount_source(program, directory, path),
            )
            if not (link.exists() and link.samefile(file)):
                link.parent.mkdir(parents=True, exist_ok=True)
                link.unlink(missing_ok=True)
                link.hardlink_to(file)
    except OSError as error:
        raise Failed(f"cannot make the container's files for /etc: {error}") from None


def _private_file(file: MemoryOnlyFile, own_id: OwnId | None) -> dict[str, object]:
    uid, gid = own_id.owner_in_keeper(file.uid, file.gid) if own_id else (file.uid, file.gid)
    return {"data": b64encode(file.data).decode(), "uid": uid, "gid": gid, "mode": file.mode}


def _mount_source(mount: MountPoint) -> MountSource:
    return {
        "path": mount.source,
        "subpath": mount.subpath,
        "follows_links": mount.follows_links,
        "creates": mount.create_source or bool(mount.name),
        "tmpfs": ",".join(option for option in mount.options if "=" in option) if mount.options else None,
        "fills_from": mount.destination if mount.copy_up else "",
    }
